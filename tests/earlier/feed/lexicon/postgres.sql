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
CREATE TABLE public.org_example_status (
    uri text NOT NULL,
    did text NOT NULL,
    seq bigint,
    witnessed_at timestamp with time zone,
    created_at timestamp with time zone,
    mode_json jsonb,
    record jsonb,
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
CREATE VIEW public.active_org_example_status AS
 SELECT t.uri,
    t.did,
    t.seq,
    t.witnessed_at,
    t.created_at,
    t.mode_json,
    t.record,
    t.cid
   FROM public.org_example_status t
  WHERE ((NOT (EXISTS ( SELECT 1
           FROM public.accounts a
          WHERE ((a.did = t.did) AND a.hidden)))) AND (NOT (EXISTS ( SELECT 1
           FROM public.varve_rejected r
          WHERE ((r.uri = t.uri) AND (r.action = 'delete'::text))))));
CREATE TABLE public.status (
    uri text NOT NULL,
    did text NOT NULL,
    seq bigint,
    witnessed_at timestamp with time zone,
    created_at timestamp with time zone,
    record jsonb,
    cid text
);
CREATE VIEW public.active_status AS
 SELECT t.uri,
    t.did,
    t.seq,
    t.witnessed_at,
    t.created_at,
    t.record,
    t.cid
   FROM public.status t
  WHERE ((NOT (EXISTS ( SELECT 1
           FROM public.accounts a
          WHERE ((a.did = t.did) AND a.hidden)))) AND (NOT (EXISTS ( SELECT 1
           FROM public.varve_rejected r
          WHERE ((r.uri = t.uri) AND (r.action = 'delete'::text))))));
CREATE TABLE public.varve_changes (
    id bigint NOT NULL,
    table_name text NOT NULL,
    uri text,
    did text NOT NULL,
    action text NOT NULL,
    live boolean,
    noted_at timestamp with time zone
);
CREATE TABLE public.varve_changes_notes (
    uri text NOT NULL,
    note text NOT NULL
);
CREATE TABLE public.varve_changes_state (
    next_id bigint NOT NULL,
    live_since_us bigint NOT NULL,
    cursor text,
    one integer NOT NULL
);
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
CREATE TABLE public.varve_missed (
    since_us bigint,
    until_us bigint,
    records text,
    resyncs text,
    description text NOT NULL
);
CREATE TABLE public.varve_place (
    cursor text NOT NULL,
    filters text NOT NULL,
    layout integer NOT NULL
);
CREATE TABLE public.varve_reached (
    since_us bigint,
    until_us bigint,
    records text,
    resyncs text,
    description text NOT NULL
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
COPY public.org_example_status (uri, did, seq, witnessed_at, created_at, mode_json, record, cid, score) FROM stdin;
at://did:web:ada.example.org/org.example.status/good	did:web:ada.example.org	5	2026-07-04 05:00:00+00	\N	"good"	{"mode": "good", "$type": "org.example.status"}	bafyreidie5wpntsgyzrjatp3nrkq2unosc6bl46jgy6mfu4ni4ejdsyv4e	7
at://did:web:ada.example.org/org.example.status/wrong	did:web:ada.example.org	6	2026-07-04 06:00:00+00	\N	"wrong"	{"mode": "wrong", "$type": "org.example.status"}	bafyreibuc4pbnt7aa2b2dhmilyojkk2v2eskkqqvx52bv67ykuoy7aojia	7
\.
COPY public.status (uri, did, seq, witnessed_at, created_at, record, cid) FROM stdin;
\.
COPY public.varve_changes (id, table_name, uri, did, action, live, noted_at) FROM stdin;
1	org_example_status	at://did:web:ada.example.org/org.example.status/good	did:web:ada.example.org	create	f	2027-01-09 12:29:47.374321+00
2	org_example_status	at://did:web:ada.example.org/org.example.status/wrong	did:web:ada.example.org	create	f	2027-01-09 12:29:47.374321+00
\.
COPY public.varve_changes_notes (uri, note) FROM stdin;
\.
COPY public.varve_changes_state (next_id, live_since_us, cursor, one) FROM stdin;
3	1799497786998485	6-0-0-b15c48eec0edb858-655c2c0631800-0-1	1
\.
COPY public.varve_columns (table_name, definition) FROM stdin;
	 archive 1799497786998485 e82ef4134354fb4c
status	cid cid
status	created_at time
status	did key
status	record json
status	seq integer
status	uri app.bsky.actor.status
status	witnessed_at time
org_example_status	cid cid
org_example_status	created_at time
org_example_status	did key
org_example_status	mode_json json
org_example_status	record json
org_example_status	seq integer
org_example_status	uri org.example.status
org_example_status	witnessed_at time
\.
COPY public.varve_gap_bounds (bounds, state) FROM stdin;
\.
COPY public.varve_gaps (noted_at, description) FROM stdin;
\.
COPY public.varve_missed (since_us, until_us, records, resyncs, description) FROM stdin;
\.
COPY public.varve_place (cursor, filters, layout) FROM stdin;
6-0-0-b15c48eec0edb858-655c2c0631800-0-1		1
\.
COPY public.varve_reached (since_us, until_us, records, resyncs, description) FROM stdin;
-9223372036854775808	1783144800000000	1 16460917609370204107	0	read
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
ALTER TABLE ONLY public.varve_changes_notes
    ADD CONSTRAINT varve_changes_notes_pkey PRIMARY KEY (uri);
ALTER TABLE ONLY public.varve_changes
    ADD CONSTRAINT varve_changes_pkey PRIMARY KEY (id);
ALTER TABLE ONLY public.varve_changes_state
    ADD CONSTRAINT varve_changes_state_pkey PRIMARY KEY (one);
ALTER TABLE ONLY public.varve_columns
    ADD CONSTRAINT varve_columns_pkey PRIMARY KEY (table_name, definition);
ALTER TABLE ONLY public.varve_gap_bounds
    ADD CONSTRAINT varve_gap_bounds_pkey PRIMARY KEY (bounds);
ALTER TABLE ONLY public.varve_gaps
    ADD CONSTRAINT varve_gaps_pkey PRIMARY KEY (description);
ALTER TABLE ONLY public.org_example_status
    ADD CONSTRAINT varve_key_org_example_status PRIMARY KEY (uri);
ALTER TABLE ONLY public.status
    ADD CONSTRAINT varve_key_status PRIMARY KEY (uri);
ALTER TABLE ONLY public.varve_missed
    ADD CONSTRAINT varve_missed_pkey PRIMARY KEY (description);
ALTER TABLE ONLY public.varve_place
    ADD CONSTRAINT varve_place_pkey PRIMARY KEY (layout);
ALTER TABLE ONLY public.varve_reached
    ADD CONSTRAINT varve_reached_pkey PRIMARY KEY (description);
ALTER TABLE ONLY public.varve_status_times
    ADD CONSTRAINT varve_status_times_pkey PRIMARY KEY (did);
ALTER TABLE ONLY public.varve_unconfirmed
    ADD CONSTRAINT varve_unconfirmed_pkey PRIMARY KEY (uri, table_name);
CREATE INDEX varve_index_accounts ON public.accounts USING btree (did) WHERE hidden;
CREATE INDEX varve_index_org_example_status ON public.org_example_status USING btree (did);
CREATE INDEX varve_index_status ON public.status USING btree (did);
CREATE INDEX varve_index_varve_changes ON public.varve_changes USING btree (id) WHERE (id < 0);
CREATE INDEX varve_index_varve_changes_notes ON public.varve_changes_notes USING btree (note) WHERE (note = ''::text);
CREATE INDEX varve_index_varve_changes_state ON public.varve_changes_state USING btree (one);
CREATE INDEX varve_index_varve_columns ON public.varve_columns USING btree (table_name);
CREATE INDEX varve_index_varve_gap_bounds ON public.varve_gap_bounds USING btree (state);
CREATE INDEX varve_index_varve_gaps ON public.varve_gaps USING btree (noted_at);
CREATE INDEX varve_index_varve_missed ON public.varve_missed USING btree (description);
CREATE INDEX varve_index_varve_place ON public.varve_place USING btree (layout);
CREATE INDEX varve_index_varve_reached ON public.varve_reached USING btree (description);
CREATE INDEX varve_index_varve_rejected ON public.varve_rejected USING hash (uri);
CREATE INDEX varve_index_varve_status_times ON public.varve_status_times USING btree (did) WHERE hidden;
CREATE INDEX varve_index_varve_unconfirmed ON public.varve_unconfirmed USING btree (did);
