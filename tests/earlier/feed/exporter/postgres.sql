SELECT pg_catalog.set_config('search_path', '', false);
CREATE TABLE public.accounts (
    did text NOT NULL,
    handle text,
    active boolean,
    status text,
    hidden boolean,
    seq bigint,
    witnessed_at timestamp with time zone
);
CREATE TABLE public.posts (
    uri text NOT NULL,
    did text NOT NULL,
    seq bigint,
    witnessed_at timestamp with time zone,
    created_at timestamp with time zone,
    text text,
    langs text[],
    tags text[],
    links text[],
    reply_root_uri text,
    reply_parent_uri text,
    quoted_uri text,
    cid text,
    score integer
);
CREATE TABLE public.varve_rejected (
    table_name text,
    uri text,
    action text,
    reason text
);
ALTER TABLE ONLY public.varve_rejected REPLICA IDENTITY FULL;
CREATE VIEW public.active_posts AS
 SELECT t.uri,
    t.did,
    t.seq,
    t.witnessed_at,
    t.created_at,
    t.text,
    t.langs,
    t.tags,
    t.links,
    t.reply_root_uri,
    t.reply_parent_uri,
    t.quoted_uri,
    t.cid
   FROM public.posts t
  WHERE ((NOT (EXISTS ( SELECT 1
           FROM public.accounts a
          WHERE ((a.did = t.did) AND a.hidden)))) AND (NOT (EXISTS ( SELECT 1
           FROM public.varve_rejected r
          WHERE ((r.uri = t.uri) AND (r.action = 'delete'::text))))));
CREATE TABLE public.varve_columns (
    table_name text NOT NULL,
    definition text NOT NULL
);
CREATE TABLE public.varve_gap_bounds (
    bounds text NOT NULL,
    state text NOT NULL
);
CREATE TABLE public.varve_gaps (
    noted_at text,
    description text NOT NULL
);
CREATE TABLE public.varve_place (
    cursor text NOT NULL,
    filters text NOT NULL,
    layout integer NOT NULL
);
CREATE TABLE public.varve_status_times (
    did text NOT NULL,
    time_us bigint,
    hidden boolean,
    status text
);
CREATE TABLE public.varve_unconfirmed (
    table_name text NOT NULL,
    uri text NOT NULL,
    did text
);
COPY public.accounts (did, handle, active, status, hidden, seq, witnessed_at) FROM stdin;
did:web:ada.example.org	\N	t	\N	f	1	2026-07-04 01:00:00+00
\.
COPY public.posts (uri, did, seq, witnessed_at, created_at, text, langs, tags, links, reply_root_uri, reply_parent_uri, quoted_uri, cid, score) FROM stdin;
at://did:web:ada.example.org/app.bsky.feed.post/a	did:web:ada.example.org	2	2026-07-04 02:00:00+00	\N	a	\N	\N	\N	\N	\N	\N	bafyreiagvifp3yzpojti4cwotq3ku66d4dhiv43g5vppfcknc6ap2f7e3a	7
at://did:web:ada.example.org/app.bsky.feed.post/c	did:web:ada.example.org	4	2026-07-04 04:00:00+00	\N	c	\N	\N	\N	\N	\N	\N	bafyreid7woumdnwdmk3yuhq65xf6mhmjxm7lau3hxc2tidfsrj3t35oaoe	7
at://did:web:ada.example.org/app.bsky.feed.post/e	did:web:ada.example.org	9	2026-07-04 09:00:00+00	\N	e	\N	\N	\N	\N	\N	\N	bafyreieajhyuexgumu65agzltk3tbu4itoyctdtkbp7zq3jajeaay4mhdy	\N
\.
COPY public.varve_columns (table_name, definition) FROM stdin;
posts	cid cid
posts	created_at time
posts	did key
posts	langs list
posts	links list
posts	quoted_uri text
posts	reply_parent_uri text
posts	reply_root_uri text
posts	seq integer
posts	tags list
posts	text text
posts	uri app.bsky.feed.post
posts	witnessed_at time
\.
COPY public.varve_gap_bounds (bounds, state) FROM stdin;
7 8 1783144800000000 1783155600000000	missed
\.
COPY public.varve_gaps (noted_at, description) FROM stdin;
2027-01-09T12:29:48.255454Z	records 7 to 8 are missing: they were removed from the source (http://127.0.0.1:18480)
\.
COPY public.varve_place (cursor, filters, layout) FROM stdin;
9-0-0-234dfdb53f05c03b-655c5441e0400-0-1		1
\.
COPY public.varve_rejected (table_name, uri, action, reason) FROM stdin;
\.
COPY public.varve_status_times (did, time_us, hidden, status) FROM stdin;
did:web:ada.example.org	1783126800000000	f	
\.
COPY public.varve_unconfirmed (table_name, uri, did) FROM stdin;
\.
ALTER TABLE ONLY public.accounts
    ADD CONSTRAINT accounts_pkey PRIMARY KEY (did);
ALTER TABLE ONLY public.varve_columns
    ADD CONSTRAINT varve_columns_pkey PRIMARY KEY (table_name, definition);
ALTER TABLE ONLY public.varve_gap_bounds
    ADD CONSTRAINT varve_gap_bounds_pkey PRIMARY KEY (bounds);
ALTER TABLE ONLY public.varve_gaps
    ADD CONSTRAINT varve_gaps_pkey PRIMARY KEY (description);
ALTER TABLE ONLY public.posts
    ADD CONSTRAINT varve_key_posts PRIMARY KEY (uri);
ALTER TABLE ONLY public.varve_place
    ADD CONSTRAINT varve_place_pkey PRIMARY KEY (layout);
ALTER TABLE ONLY public.varve_status_times
    ADD CONSTRAINT varve_status_times_pkey PRIMARY KEY (did);
ALTER TABLE ONLY public.varve_unconfirmed
    ADD CONSTRAINT varve_unconfirmed_pkey PRIMARY KEY (uri, table_name);
CREATE INDEX varve_index_accounts ON public.accounts USING btree (did) WHERE hidden;
CREATE INDEX varve_index_posts ON public.posts USING btree (did);
CREATE INDEX varve_index_varve_columns ON public.varve_columns USING btree (table_name);
CREATE INDEX varve_index_varve_gap_bounds ON public.varve_gap_bounds USING btree (state);
CREATE INDEX varve_index_varve_gaps ON public.varve_gaps USING btree (noted_at);
CREATE INDEX varve_index_varve_place ON public.varve_place USING btree (layout);
CREATE INDEX varve_index_varve_rejected ON public.varve_rejected USING hash (uri);
CREATE INDEX varve_index_varve_status_times ON public.varve_status_times USING btree (did) WHERE hidden;
CREATE INDEX varve_index_varve_unconfirmed ON public.varve_unconfirmed USING btree (did);
