life listing
seed 51
operator verify
shows new collection
0 record
1 crash: kill
2 refetch
3 record
4 compact
5 refetch
6 settle
7 record
8 refetch
9 new account
10 settle
11 freeze
12 crash: kill
13 flaky servers
14 settle
15 crash: kill
16 flaky servers
17 new account
18 settle
19 record
20 gap
21 new account
22 record
23 settle
24 record
25 record
26 freeze
27 record
28 freeze
29 new collection
30 record
31 settle
32 new account
33 refetch
34 gap
35 crash: kill
36 crash: kill
37 record
38 refetch
39 freeze
finish
