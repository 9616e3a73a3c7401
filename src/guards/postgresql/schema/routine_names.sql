        -- The routines of this schema and of earlier ones. A user may have others with the same prefix.
        SELECT 'holdfast_' || unnest('{
            add_check, add_checks, alone_at, announce, at_commit, await_blockers, await_name, before_commit,
            begin_shared, begin_work, blocks_others, broken, bypass, change_turn, check_commit, check_readers,
            check_rule, close, close_mark, complete, create_check, create_checks, digests_of, earlier_holder,
            end_if_silent, end_work, fence_base, give_way, go_unannounced, guard, has_columns, has_older_checks,
            has_read, has_room, has_row, has_unannounced, is_own, is_recent, is_reserved, join, keep_alive, keep_turn,
            leave_trace, limit_wait, lock, lock_of, lock_rows, lock_shared, lock_tables, lock_until, locks_for,
            mark_name, mark_shared, may_update, may_update_in, may_write, may_write_in, ms_since, note_bound_pass,
            note_pass, note_passes, once, open, open_mark, own_turn, pass_unannounced, pass_unwatched,
            prepare_first_rule, probes, protect, protect_bound, protected, prune, read_turn, record_rule, refuse,
            reserve_turn, schema_digest, set_note_triggers, set_rule, share, share_row, share_rows, silence, slots,
            sweep, take_over, take_rows, take_until, try_once, try_shared, try_slot, try_work, turn_bit, turn_names,
            turn_time, unannounced_key, unguarded, use_turn, want_turn
        }'::text[])
