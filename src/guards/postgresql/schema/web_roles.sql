-- Supabase and PostgREST serve a schema to the web through these roles, which default privileges may give each new table.
-- Revisions before 13 left that as it was. If a role has just the rights that an application needs, with or without those
-- for pruning, the owner has meant it, unless they are its default privileges.
FOR other IN SELECT c.oid::regclass AS name, rolname
    FROM pg_class c, pg_roles r,
        LATERAL (SELECT array_agg(DISTINCT privilege_type ORDER BY privilege_type) AS rights
                 FROM aclexplode(relacl) WHERE grantee = r.oid) given,
        LATERAL (SELECT array_agg(DISTINCT privilege_type ORDER BY privilege_type) AS rights
                 FROM pg_default_acl, aclexplode(defaclacl)
                 WHERE defaclrole = relowner AND defaclnamespace IN (0, here) AND defaclobjtype = 'r' AND grantee = r.oid) usual
    WHERE relnamespace = here AND relname IN ('holdfast_guards', 'holdfast_done') AND given.rights IS NOT NULL
        AND rolname IN ('anon', 'web_anon', 'anonymous', 'authenticated') AND rolname <> current_user AND r.oid <> relowner
        AND (relname = ANY (missing) OR coalesce(receipt[1]::int, 0) < 13
            AND (given.rights = usual.rights OR array_remove(given.rights, 'DELETE') <> '{INSERT,SELECT,UPDATE}'))
LOOP
    EXECUTE format('REVOKE ALL ON %s FROM %I', other.name, other.rolname);
END LOOP;
