-- SPDX-License-Identifier: MIT OR Apache-2.0
-- Questions of the kind that papers on Bluesky ask, for queries.py, in DuckDB's dialect.

-- event mix
select collection, count(*) n, count(distinct did) u from log where kind='create' group by 1 order
by 2 desc, 1;

-- daily active accounts
select witnessed_at::date::text d, count(distinct did) n from log group by 1 order by 1;

-- languages
select l, count(*) n from (select unnest(langs) l from posts) group by 1 order by 1;

-- hashtag pairs
select a, b, count(*) n from posts, unnest(tags) x(a), unnest(tags) y(b) where a<b group by 1, 2
order by 3 desc, 1, 2 limit 5;

-- domains
select split_part(l, '/', 3) d, count(*) n from (select unnest(links) l from posts) group by 1 order
by 2 desc, 1 limit 5;

-- reciprocity
select count(*) n, count(b.did) m from follows a left join follows b on a.did=b.subject_did and
a.subject_did=b.did;

-- most blocked
select subject_did, handle, count(*) n from blocks left join accounts a on a.did=subject_did group
by 1, 2 order by 3 desc, 1 limit 5;

-- most liked
select p.uri, count(distinct l.did) n from likes l join posts p on l.subject_uri=p.uri group by 1
order by 2 desc, 1 limit 5;

-- thread depth
with recursive w(u, d) as (select uri, 0 from posts where reply_parent_uri is null union all select
p.uri, d+1 from posts p join w on p.reply_parent_uri=u) select d, count(*) n from w group by 1 order
by 1;

-- co-reposts
select count(*) n from reposts a join reposts b on a.subject_uri=b.subject_uri and a.did<b.did and
b.witnessed_at between a.witnessed_at and a.witnessed_at+interval 60 second;

-- deleted posts
select count(*) n from log d join log c using (did, collection, rkey) where d.kind='delete' and
c.kind='create' and collection='app.bsky.feed.post';

-- handle changes
select count(*) n from (select did from log where kind='identity' group by 1 having count(distinct
record->>'handle')>1);

-- takedowns
select status, count(*) n from posts join accounts using(did) where status is not null group by 1
order by 1;

-- alt text
select count(*) n, count(nullif(a, '')) m from (select unnest(image_alts) a from posts);

-- timeline
select seq from posts where did in (select subject_did from follows where did='DID') order by seq
desc limit 20;

-- list members
select record->>'list' l, count(*) n from state where collection='app.bsky.graph.listitem' group by
1 order by 2 desc, 1 limit 3;
