# bash completion of holdfast(1)                                  -*- shell-script -*-
# SPDX-License-Identifier: MIT

# Prints a word as the shell would pass it on. It expands a whole word that is a variable, but runs nothing.
_holdfast_unquote()
{
    local variable='^"?\$\{?([A-Za-z_][A-Za-z_0-9]*)\}?"?$'
    if [[ $1 =~ $variable ]]; then
        printf %s "${!BASH_REMATCH[1]-}"
    else
        printf %s "${1//[\\\"\']/}"
    fi
}

# Lists the names in the store of the command line. The timeout keeps a slow store from blocking the shell.
_holdfast_list()
(
    for ((i = 2; i < ${#words[@]}; i++)); do
        case ${words[i]} in
            --) break ;;
            --store) HOLDFAST_STORE=$(_holdfast_unquote "${words[i + 1]-}") ;;
            --store=*) HOLDFAST_STORE=$(_holdfast_unquote "${words[i]#*=}") ;;
            *) continue ;;
        esac
        [[ $HOLDFAST_STORE ]] || exit
        export HOLDFAST_STORE
    done
    timeout 1 holdfast ls --names && timeout 1 holdfast ls --names --marks
)

# The mark of a period stands for its job. Bash replaces only what follows the last ':' or '=' of an unquoted word.
_holdfast_names()
{
    local name typed=$(_holdfast_unquote "$cur") kept= format=%s
    if [[ $cur != [\"\']* ]]; then
        format=%q
        local breaks=${COMP_WORDBREAKS//[^:=]/}
        [[ $breaks ]] && kept=${typed%"${typed##*[$breaks]}"}
    fi
    COMPREPLY=()
    while IFS= read -r name; do
        [[ $format == %s && $name == *[\"\'\\\$\`\!]* ]] && continue # it would be code inside quotes
        [[ $name == "$typed"* ]] && printf -v "COMPREPLY[${#COMPREPLY[@]}]" "$format" "${name#"$kept"}"
    done < <(_holdfast_list 2>/dev/null | sed 's/#holdfast-period-.*//' | LC_ALL=C sort -u)
}

_holdfast_takes_value()
{
    case $1 in
        -w | -E | -c | --wait | --timeout | --conflict-exit-code | --command | --permits | --weight | --at-least | \
            --max-hold | --lease | --watchdog | --on-loss | --on-end | --grace | --note | --store | --claim | --threads | \
            --seconds | --queue | --keep | --tries | --request-file | --request-text | --metrics-dir | \
            --sort | --interval | --output | --top | --depth | --separators | --label | --every | --zone | --offset | \
            --server-timeout | --period | --reload-signal | --reload-master | --probe-file | --sequence | --after | \
            --count | --schedule | --except | --protect | --lock | --column | --operations | --mode | --accept | \
            --take-over) ;;
        --guards) [[ $subcommand == doctor ]] ;;
        --stamp) [[ $subcommand == guard ]] ;;
        *) return 1 ;;
    esac
}

# Sets $operand to the index of the first operand. It is at least $cword if there is none before the current word.
_holdfast_find_operand()
{
    for ((operand = 2; operand < cword; operand++)); do
        if _holdfast_takes_value "${words[operand]}"; then
            ((operand++))
        elif [[ ${words[operand]} != -* ]]; then
            return
        fi
    done
}

# Completes the command that follows these words. In COMP_WORDS, bash has split them further at ':' and '='.
_holdfast_command()
{
    local before offset
    printf -v before %s "$@"
    for ((offset = 0; offset < COMP_CWORD && ${#before} > 0; offset++)); do
        before=${before:${#COMP_WORDS[offset]}}
    done
    _command_offset $offset
}

_holdfast()
{
    local cur prev words cword split operand
    _init_completion -n :=@ || return

    if ((cword == 1)); then
        local subcommands='run once wait jobs lock renew unlock guard ls show break forget doctor probe top metrics bench schema'
        subcommands+=' serve self-test'
        COMPREPLY=($(compgen -W "$subcommands --help --version --notices" -- "$cur"))
        return
    fi
    local subcommand=${words[1]}

    _holdfast_find_operand
    if [[ $subcommand == @(run|once) ]] && ((operand < cword)); then
        # The command follows "--", or else NAME.
        local i
        for ((i = operand + 1; i < cword; i++)); do
            [[ ${words[i]} == -- ]] && operand=$i && break
        done
        _holdfast_command "${words[@]:0:operand+1}"
        return
    fi

    case $prev in
        --on-loss) COMPREPLY=($(compgen -W 'term kill stop ignore' -- "$cur")) ;;
        --every) COMPREPLY=($(compgen -W 'minute hour day week month quarter year' -- "$cur")) ;;
        --reload-signal | --reload-master) COMPREPLY=($(compgen -W 'HUP INT QUIT TERM USR1 USR2' -- "$cur")) ;;
        --mode) COMPREPLY=($(compgen -W 'refuse warn off' -- "$cur")) ;;
        --operations) COMPREPLY=($(compgen -W 'insert locked_insert update delete' -- "$cur")) ;;
        --sort) COMPREPLY=($(compgen -W 'age waiters left name holder' -- "$cur")) ;;
        --store) [[ $cur == *:* ]] || COMPREPLY=($(compgen -W 'sqlite:' -- "$cur")) ;;
        --request-file | --output | --probe-file | --schedule) _filedir ;;
        --after) _holdfast_names ;;
        --metrics-dir) _filedir -d ;;
    esac
    _holdfast_takes_value "$prev" && return

    local waiting='--nonblock --wait --queue --fair --conflict-exit-code --quiet --lease --note --verbose --server-timeout'
    waiting+=' --supersede --sequence --require-shared'
    local kinds='--shared --exclusive --permits --weight'
    local running='--command --max-hold --watchdog --on-loss --on-end --grace --revocable --heed --metrics-dir'
    running+=' --reload-signal --reload-master --forking --kill-leftovers'
    local options='--help --store'
    case $subcommand in
        run) options+=" $waiting $kinds $running --at-least --standby --probe-file" ;;
        once)
            options+=" $waiting $running --keep --tries --result --request-file --request-text"
            options+=' --every --zone --offset --period --force --after'
            ;;
        wait)
            options+=' --count --every --zone --offset --period --nonblock --wait --conflict-exit-code --quiet'
            options+=' --verbose --server-timeout --require-shared'
            ;;
        jobs) options+=' --check --schedule --json --expect --every --zone --offset --forget --timeout' ;;
        lock) options+=" $waiting $kinds --fence" ;;
        renew) options+=' --lease --fence --stamp --wait --conflict-exit-code --timeout' ;;
        unlock) options+=' --wait --conflict-exit-code --timeout' ;;
        guard) options='--help --stamp' ;;
        serve | self-test) options='--help' ;;
        schema)
            options='--help --guards --take-over --replace --uninstall --except --no-delimiter'
            options+=' --protect --lock --column --operations --mode'
            ;;
        ls) options+=' --json --marks --no-marks --names --null --timeout' ;;
        top) options+=' --once --sort --reverse --interval --marks --timeout' ;;
        metrics) options+=' --output --top --depth --separators --label --marks --schedule --no-jobs --timeout' ;;
        bench) options+=' --json --seconds --threads --timeout' ;;
        show) options+=' --follow --json --timeout' ;;
        doctor) options+=' --deadlocks --guards --production --no-store --accept --json --timeout' ;;
        probe) options='--help --leader' ;;
        break) options+=' --claim --polite --yes --timeout' ;;
        forget) options+=' --timeout' ;;
        *) return ;;
    esac
    if [[ $cur == -* ]]; then
        COMPREPLY=($(compgen -W "$options" -- "$cur"))
    elif [[ $subcommand == wait ]]; then
        _holdfast_names
    elif [[ $subcommand == schema ]]; then
        COMPREPLY=($(compgen -W 'mysql postgresql sqlite redis' -- "$cur"))
    elif [[ $subcommand == guard ]] && ((operand >= cword)); then
        COMPREPLY=($(compgen -W 'cat replace' -- "$cur"))
    elif [[ $subcommand == @(guard|probe) ]]; then
        _filedir
    elif [[ $subcommand == bench ]]; then
        local scenarios='mutex fair reader semaphore reentry names renewal threads handoff herd waits service hot zipf'
        COMPREPLY=($(compgen -W "$scenarios" -- "$cur"))
    elif [[ $subcommand != @(doctor|metrics|renew|unlock|serve|self-test) ]] && ((operand >= cword)); then
        _holdfast_names
    fi
} && complete -F _holdfast holdfast
