#compdef hyperspace
# zsh completion for hyperspace
_hyperspace() {
    local line="hyperspace ${(j: :)words[2,CURRENT-1]}"
    (( CURRENT > 2 )) && line+=" "
    line+=$PREFIX
    local -a found=(${(f)"$(hyperspace "[suggest:${#line}]" "$line" 2>/dev/null)"})
    found=(${found:#[-/]?})
    [[ -n $PREFIX ]] || found=(${found:#-*})
    (( $#found )) && compadd -a found || _files
}
if [[ $funcstack[1] == _hyperspace ]]; then _hyperspace "$@"; else compdef _hyperspace hyperspace; fi
