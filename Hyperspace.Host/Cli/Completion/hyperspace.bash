# bash completion for hyperspace
_hyperspace() {
    local line=${COMP_LINE:0:COMP_POINT} word=${COMP_WORDS[COMP_CWORD]} found
    line="hyperspace${line#*"${COMP_WORDS[0]}"}"
    COMPREPLY=()
    while IFS= read -r found; do
        [[ $found == "$word"* && $found != [-/]? && ( -n $word || $found != -* ) ]] && COMPREPLY+=("$found")
    done < <(hyperspace "[suggest:${#line}]" "$line" 2>/dev/null)
}
complete -o bashdefault -o default -F _hyperspace hyperspace
