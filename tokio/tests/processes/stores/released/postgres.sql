CREATE TABLE public.hamok_entries (
    map bytea NOT NULL,
    key bytea NOT NULL,
    value bytea NOT NULL
);
CREATE TABLE public.hamok_rows (
    map bytea NOT NULL,
    "group" bigint,
    term bigint,
    last bigint,
    outcome bytea
);
INSERT INTO public.hamok_entries VALUES ('\x736861726564', '\x0130', '\x00');
INSERT INTO public.hamok_entries VALUES ('\x736861726564', '\x0131', '\x01');
INSERT INTO public.hamok_entries VALUES ('\x736861726564', '\x0132', '\x02');
INSERT INTO public.hamok_entries VALUES ('\x736861726564', '\x0134', '\x04');
INSERT INTO public.hamok_entries VALUES ('\x736861726564', '\x0135', '\x05');
INSERT INTO public.hamok_entries VALUES ('\x736861726564', '\x0136', '\x06');
INSERT INTO public.hamok_entries VALUES ('\x736861726564', '\x0138', '\x08');
INSERT INTO public.hamok_entries VALUES ('\x736861726564', '\x0139', '\x09');
INSERT INTO public.hamok_entries VALUES ('\x736861726564', '\x023130', '\x0a');
INSERT INTO public.hamok_entries VALUES ('\x736861726564', '\x023131', '\x0b');
INSERT INTO public.hamok_entries VALUES ('\x736861726564', '\x023132', '\x0c');
INSERT INTO public.hamok_entries VALUES ('\x736861726564', '\x023133', '\x0d');
INSERT INTO public.hamok_entries VALUES ('\x736861726564', '\x023134', '\x0e');
INSERT INTO public.hamok_entries VALUES ('\x736861726564', '\x023135', '\x0f');
INSERT INTO public.hamok_entries VALUES ('\x736861726564', '\x023136', '\x10');
INSERT INTO public.hamok_entries VALUES ('\x736861726564', '\x023137', '\x11');
INSERT INTO public.hamok_entries VALUES ('\x736861726564', '\x023138', '\x12');
INSERT INTO public.hamok_entries VALUES ('\x736861726564', '\x023139', '\x13');
INSERT INTO public.hamok_entries VALUES ('\x6f74686572', '\x056f74686572', '\x01');
INSERT INTO public.hamok_entries VALUES ('\x736861726564', '\x0137', '\xbc05');
INSERT INTO public.hamok_rows VALUES ('\x6f74686572', -2090026552347686987, 2, 8, '\x00010100');
INSERT INTO public.hamok_rows VALUES ('\x736861726564', -2090026552347686987, 2, 10, '\x000101010107');
ALTER TABLE ONLY public.hamok_entries
    ADD CONSTRAINT hamok_entries_pkey PRIMARY KEY (map, key);
ALTER TABLE ONLY public.hamok_rows
    ADD CONSTRAINT hamok_rows_pkey PRIMARY KEY (map);
