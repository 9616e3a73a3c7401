-- An index for @holdfast_passed, the permission to write. The triggers of protected tables would otherwise search that
-- whole list for each row. What they do not find in the index, they still seek in the list.
--
-- The index is valid while @holdfast_is_indexed is true and the list is not NULL. @holdfast_index_0 to @holdfast_index_f
-- have the digests that begin with that digit, as bytes. Each call's share of a variable follows the call's tag.

-- Adds or removes a call's digests or stamps, which are sorted.
CREATE PROCEDURE IF NOT EXISTS holdfast_index(tag VARBINARY(32), items LONGBLOB, adds BOOLEAN)
BEGIN
    DECLARE digits VARBINARY(16) DEFAULT _binary'fedcba9876543210';
    DECLARE digit CHAR(1) CHARACTER SET ascii;
    DECLARE first_item INT;
    DECLARE EXIT HANDLER FOR 1461 SET @holdfast_is_indexed = NULL; -- the server allows no further prepared statement

    SET items = CONCAT(_binary',', REPLACE(REPLACE(items, _binary'hs1', LEFT(X'00', 0)), _binary'-', LEFT(X'00', 0)));
    REPEAT
        SET digit = LEFT(digits, 1), digits = SUBSTR(digits, 2), first_item = LOCATE(CONCAT(_binary',', digit), items);
        IF first_item OR @holdfast_is_indexed IS NULL THEN
            SET @holdfast_share = UNHEX(CONCAT(tag, REPLACE(SUBSTR(items, first_item), _binary',', LEFT(X'00', 0)))),
                items = IF(first_item, LEFT(items, first_item - 1), items),
                @holdfast_change = REPLACE(CASE WHEN @holdfast_is_indexed IS NULL THEN 'SET @part = @holdfast_share'
                                                WHEN adds THEN 'SET @part = CONCAT(@part, @holdfast_share)'
                                                ELSE 'SET @part = REPLACE(@part, @holdfast_share, LEFT(X''00'', 0))' END,
                                           '@part', CONCAT('@holdfast_index_', digit));
            PREPARE holdfast_change FROM @holdfast_change;
            EXECUTE holdfast_change;
            DEALLOCATE PREPARE holdfast_change;
        END IF;
    UNTIL LENGTH(digits) = 0 END REPEAT;
    SET @holdfast_is_indexed = TRUE, @holdfast_share = NULL;
END
