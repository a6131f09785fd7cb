import type { CompletedCommand } from './fish.ts'

/**
 * Returns a bash script that completes commands, flags, and the values of flags with a fixed
 * choice. Where the script has no suggestion, bash completes file names.
 */
export function bashCompletion(bin: string, commands: readonly CompletedCommand[]): string {
  const visible = commands
    .filter(({ hidden }) => hidden !== true)
    .sort((a, b) => (a.id < b.id ? -1 : 1))
  // A path is a command's id or a prefix of one. The script collects the typed path, and looks it
  // up in two tables: `cases` has its subcommands and flags, and `values` the choices of the
  // preceding flag.
  const paths = new Set(visible.flatMap(({ id }) => prefixesOf(id)))
  const knownPaths = [...paths].filter((path) => path !== '').map((path) => quote(pathOf(path)))
  const cases = [...paths].map((path) => {
    const names = new Set(visible.flatMap(({ id }) => nextWord(id, path)))
    const flags = visible.find(({ id }) => id === path)?.flags ?? {}
    const spelled = Object.values(flags).flatMap((flag) =>
      flag.hidden === true
        ? []
        : [`--${flag.name}`, ...(flag.allowNo === true ? [`--no-${flag.name}`] : [])],
    )
    return `    ${quote(pathOf(path))}) names=${quote([...names].join(' '))} flags=${quote(spelled.join(' '))} ;;`
  })
  const values = visible.flatMap(({ id, flags }) =>
    Object.values(flags).flatMap(({ name, char, options }) =>
      options === undefined
        ? []
        : [`--${name}`, ...(char === undefined ? [] : [`-${char}`])].map(
            (flag) =>
              `    ${quote(`${pathOf(id)} ${flag}`)}) names=${quote(options.join(' '))} flags= ;;`,
          ),
    ),
  )
  return `_${bin}() {
  local cur=\${COMP_WORDS[COMP_CWORD]} path= word names= flags=
  for word in "\${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
    case "$path $word" in
    ${knownPaths.join('|')}) path="$path $word" ;;
    esac
  done
  case $path in
${cases.join('\n')}
  esac
  case "$path \${COMP_WORDS[COMP_CWORD-1]}" in
${values.join('\n')}
  esac
  [[ $cur == -* ]] && names=$flags
  COMPREPLY=($(compgen -W "$names" -- "$cur"))
}
complete -o bashdefault -o default -F _${bin} ${bin}
`
}

/**
 * Returns all prefixes of a command's id. For `bench:write` they are '', `bench` and `bench:write`.
 */
function prefixesOf(id: string): string[] {
  const words = id.split(':')
  return ['', ...words.map((_, i) => words.slice(0, i + 1).join(':'))]
}

/**
 * Returns the word that follows the prefix `path` in `id` as a list of one, or an empty list if
 * there is none.
 */
function nextWord(id: string, path: string): string[] {
  const prefix = path === '' ? '' : `${path}:`
  if (!id.startsWith(prefix) || id === path) return []
  return id.slice(prefix.length).split(':').slice(0, 1)
}

/**
 * Returns the words of a command's id as the script collects them, each after a blank: ` bench
 * write`.
 */
function pathOf(id: string): string {
  return id === '' ? '' : ` ${id.replaceAll(':', ' ')}`
}

function quote(text: string): string {
  return `'${text.replaceAll("'", `'\\''`)}'`
}
