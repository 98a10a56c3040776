create table flags (name text primary key, is_archived bool default false);
create table links (child text primary key, parent text);
