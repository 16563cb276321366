-- Typical PostgreSQL timestamp, audit and search triggers, none of which generates an ID.
CREATE EXTENSION citext;
CREATE EXTENSION dblink;
CREATE EXTENSION hstore;
CREATE EXTENSION moddatetime;
CREATE EXTENSION pg_stat_statements;
CREATE EXTENSION pg_trgm;
CREATE EXTENSION pgcrypto;
CREATE EXTENSION postgres_fdw;
CREATE EXTENSION btree_gist;
CREATE EXTENSION unaccent;

CREATE TABLE posts (
    id serial PRIMARY KEY, title text, token bytea DEFAULT gen_random_bytes(8),
    words tsvector, updated_at timestamptz
);
CREATE TABLE search (post_id int PRIMARY KEY, words tsvector);
CREATE SCHEMA audit;
CREATE TABLE audit.events (id bigserial PRIMARY KEY, relation text, changes hstore);
CREATE TABLE audit.posts (operation char(1), LIKE posts);

CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    IF ROW(NEW.*) IS DISTINCT FROM ROW(OLD.*) THEN
        NEW.updated_at = timezone('utc'::text, now())::timestamp(3);
    END IF;
    RETURN NEW;
END $$;

CREATE FUNCTION audit.log() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$
DECLARE
    event audit.events;
    skipped text[] = ARRAY[]::text[];
    field record;
BEGIN
    event = ROW(nextval('audit.events_id_seq'), TG_TABLE_NAME::text, NULL);
    FOR field IN SELECT * FROM jsonb_each(to_jsonb(NEW)) f(key, value) LOOP
        CONTINUE WHEN field.value <> 'null' OR field.key = ANY (skipped);
        skipped := skipped || field.key;
    END LOOP;
    IF (TG_OP = 'UPDATE') THEN
        event.changes = (hstore(NEW.*) - hstore(OLD.*)) - skipped;
    ELSIF TG_OP NOT IN ('INSERT', 'DELETE') THEN
        RAISE EXCEPTION 'unexpected %', TG_OP USING HINT = 'check the trigger';
    END IF;
    INSERT INTO audit.events VALUES (event.*);
    RETURN NULL;
END $$;

CREATE FUNCTION index_post() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO audit.posts SELECT left(TG_OP, 1), NEW.*;
    INSERT INTO search VALUES (NEW.id, setweight(to_tsvector(unaccent(NEW.title)), 'A'))
    ON CONFLICT (post_id) DO UPDATE SET words = EXCLUDED.words;
    PERFORM pg_notify('posts', json_build_object('id', NEW.id)::text);
    RETURN NEW;
END $$;

CREATE TRIGGER touch BEFORE UPDATE ON posts FOR EACH ROW EXECUTE FUNCTION touch();
CREATE TRIGGER modified BEFORE UPDATE ON posts
    FOR EACH ROW EXECUTE FUNCTION moddatetime(updated_at);
CREATE TRIGGER words BEFORE INSERT OR UPDATE ON posts
    FOR EACH ROW EXECUTE FUNCTION tsvector_update_trigger(words, 'pg_catalog.english', title);
CREATE TRIGGER log AFTER INSERT OR UPDATE OR DELETE ON posts
    FOR EACH ROW EXECUTE FUNCTION audit.log();
CREATE TRIGGER search AFTER INSERT OR UPDATE ON posts FOR EACH ROW EXECUTE FUNCTION index_post();

-- Routines that look dynamic, but whose effects the analysis can determine.
CREATE FUNCTION report(filter text) RETURNS SETOF posts LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN QUERY EXECUTE 'SELECT * FROM posts WHERE ' || filter;
END $$;

CREATE FUNCTION titled(wanted text) RETURNS SETOF posts LANGUAGE plpgsql AS $$
DECLARE
    pattern ALIAS FOR wanted;
BEGIN
    RETURN QUERY EXECUTE $sql$ SELECT * FROM posts WHERE title LIKE $1 $sql$ USING pattern;
END $$;

CREATE FUNCTION drafts() RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    DROP TABLE IF EXISTS drafts;
    CREATE TEMP TABLE drafts (id int PRIMARY KEY, title varchar(80)) ON COMMIT DROP;
    CREATE INDEX ON drafts (title);
    INSERT INTO drafts SELECT id + 1, title FROM posts;
END $$;

CREATE FUNCTION publish(heading text) RETURNS int LANGUAGE plpgsql AS $$
DECLARE
    post posts.id%TYPE;
BEGIN
    SELECT nextval(pg_get_serial_sequence('posts', 'id')) INTO post;
    INSERT INTO posts (id, title) VALUES (post, heading);
    RETURN post;
END $$;
