# bash completion of holdfast(1)                                  -*- shell-script -*-
# SPDX-License-Identifier: MIT

# Completes the names in use in the default store. The timeout keeps a slow store from blocking the shell.
_holdfast_names()
{
    local IFS=$'\n'
    COMPREPLY=($(compgen -W '$(timeout 1 holdfast ls --names 2>/dev/null)' -- "$cur"))
}

# Succeeds if there is no operand yet between the subcommand and the current word.
_holdfast_operands()
{
    local i count=0
    for ((i = 2; i < cword; i++)); do
        case ${words[i]} in
            -w | -E | -c | --wait | --timeout | --conflict-exit-code | --command | --permits | --weight | --at-least | \
                --max-hold | --lease | --watchdog | --on-loss | --grace | --note | --store | --claim | --seconds)
                ((i++))
                ;;
            --) return 1 ;;
            -*) ;;
            *)
                ((count++))
                # The command follows NAME.
                [[ $subcommand == run ]] && break
                ;;
        esac
    done
    return $((count > 0))
}

_holdfast()
{
    local cur prev words cword split
    _init_completion || return

    if ((cword == 1)); then
        COMPREPLY=($(compgen -W 'run ls show break doctor bench schema --help --version' -- "$cur"))
        return
    fi
    local subcommand=${words[1]}

    if [[ $subcommand == run ]] && ! _holdfast_operands; then
        local i
        for ((i = 2; i < cword; i++)); do
            [[ ${words[i]} == -- ]] && break
        done
        if ((i == cword)); then
            # No "--": the command follows the first word that is not an option.
            for ((i = 2; i < cword; i++)); do
                [[ ${words[i]} != -* && ${words[i - 1]} != -* ]] && break
            done
        fi
        _command_offset $((i + 1))
        return
    fi

    case $prev in
        --on-loss)
            COMPREPLY=($(compgen -W 'term kill stop ignore' -- "$cur"))
            return
            ;;
        --store)
            COMPREPLY=($(compgen -W 'sqlite:' -- "$cur"))
            return
            ;;
        -w | --wait | --timeout | --at-least | --max-hold | --lease | --watchdog | --grace | -E | \
            --conflict-exit-code | --permits | --weight | --note | --claim | --seconds | -c | --command)
            return
            ;;
    esac

    local options='--help --store'
    case $subcommand in
        run)
            options+=' --nonblock --wait --conflict-exit-code --quiet --shared --exclusive --permits --weight --fair'
            options+=' --command --at-least --max-hold --lease --watchdog --on-loss --grace --note --verbose'
            options+=' --revocable --heed'
            ;;
        ls) options+=' --json --names --null --timeout' ;;
        bench) options+=' --json --seconds --timeout' ;;
        show | doctor) options+=' --json --timeout' ;;
        break) options+=' --claim --polite --yes --timeout' ;;
        *) return ;;
    esac
    if [[ $cur == -* ]]; then
        COMPREPLY=($(compgen -W "$options" -- "$cur"))
    elif [[ $subcommand == bench ]]; then
        local scenarios='mutex fair reader semaphore reentry names renewal threads handoff herd waits'
        COMPREPLY=($(compgen -W "$scenarios" -- "$cur"))
    elif [[ $subcommand != doctor ]] && _holdfast_operands; then
        _holdfast_names
    fi
} && complete -F _holdfast holdfast
