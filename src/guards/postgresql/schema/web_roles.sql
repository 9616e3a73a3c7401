-- Supabase and PostgREST serve a schema to the web through these roles, which default privileges may give each new table.
-- Revisions before 13 left that as it was. If a role has just the rights that an application needs, the owner has meant it.
FOR other IN SELECT c.oid::regclass AS name, rolname
    FROM pg_class c, aclexplode(relacl) JOIN pg_roles r ON r.oid = grantee
    WHERE relnamespace = here AND relname IN ('holdfast_guards', 'holdfast_done')
        AND rolname IN ('anon', 'web_anon', 'anonymous', 'authenticated') AND rolname <> current_user AND r.oid <> relowner
    GROUP BY c.oid, relname, rolname
    HAVING relname = ANY (missing) OR coalesce(receipt[1]::int, 0) < 13
        AND array_agg(privilege_type ORDER BY privilege_type) <> '{INSERT,SELECT,UPDATE}'
LOOP
    EXECUTE format('REVOKE ALL ON %s FROM %I', other.name, other.rolname);
END LOOP;
