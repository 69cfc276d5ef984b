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
INSERT INTO public.hamok_entries VALUES ('\x736861726564', '\x036e6577', '\x04');
INSERT INTO public.hamok_entries VALUES ('\x736861726564', '\x03686f74', '\x03');
INSERT INTO public.hamok_rows VALUES ('\x736861726564', -2090026552347686987, 2, 13, '\x000506080000000000000008060001010101000800000000000000090600010101010108000000000000000a0600010101010208000000000000000b0600010101010008000000000000000c040001010008000000000000000d0600010101010400');
ALTER TABLE ONLY public.hamok_entries
    ADD CONSTRAINT hamok_entries_pkey PRIMARY KEY (map, key);
ALTER TABLE ONLY public.hamok_rows
    ADD CONSTRAINT hamok_rows_pkey PRIMARY KEY (map);
