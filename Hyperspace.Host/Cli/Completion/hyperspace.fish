# fish completion for hyperspace
function __hyperspace_complete
    set -l word (commandline -ct)
    set -l line (commandline -cp | string replace -r '^\s*\S+' hyperspace)
    set -l found (hyperspace "[suggest:"(string length -- "$line")"]" "$line" 2>/dev/null | string match -v -r '^[-/].$')
    test -n "$word"; or set found (string match -v -- '-*' $found)
    if set -q found[1]
        printf '%s\n' $found
    else
        __fish_complete_path "$word"
    end
end
complete -c hyperspace -f -a '(__hyperspace_complete)'
