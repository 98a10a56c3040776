ALTER TABLE contacts RENAME COLUMN mail TO email;
