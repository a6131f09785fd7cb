/**
 * Takes the address of the cluster from the `bootstrap.servers` in the file of `--command-config`,
 * if the command line names neither a cluster nor a directory in its place. The address is added to
 * the words before they are parsed, so that every command treats it as if it had been typed.
 */
import { InvalidArgumentError } from '../../base/errors.ts'
import { findFile } from '../../base/platform/file-identity.ts'
import type { CommandShape } from './parser-words.ts'
import { emptyError } from './value-roles.ts'

type PathTest = (paths: readonly string[], hasRegistry: boolean) => boolean

const hasNoPath: PathTest = (paths) => paths.length === 0
const beginsWithInput: PathTest = ([first], hasRegistry) => {
  if (first === undefined) return true
  const found = first === '-' ? undefined : findFile(first)
  // Without a registry the file can only be for a cluster, so a missing path is no new directory.
  return found === undefined ? !hasRegistry : !found.isDirectory()
}

/**
 * Whether the arguments leave room for a cluster, for the commands that take paths beside one. The
 * file may be meant only for a schema registry, so no argument may be a directory to write to.
 */
const MEANS_CLUSTER: Readonly<Record<string, PathTest>> = {
  append: beginsWithInput,
  import: beginsWithInput,
  copy: (paths) => paths.length <= 1,
  diff: (paths) => paths.length === 1,
  mirror: () => true,
  restore: () => true,
}

/** The commands that change a cluster without `--execute`. */
const WRITERS = ['append', 'import', 'copy', 'restore']

/**
 * Returns the words with the address flags that their files give. A command that changes the
 * cluster notes its address.
 * @param words the result of `parserWords`, in which flags with a value have their long names
 * @throws InvalidArgumentError if a file has no address, and InvalidConfigError
 */
export async function withBootstrapOfFile(
  words: readonly string[],
  { id, flags }: CommandShape,
  onNote: (text: string) => void,
): Promise<string[]> {
  const given = new Map<string, string | undefined>()
  const paths: string[] = []
  const rest = words.values()
  for (const word of rest) {
    const [, name = '', attached] = /^--([^=]+)(?:=(.*))?$/s.exec(word) ?? []
    if (word === '--') paths.push(...rest)
    else if (!/^-./.test(word)) paths.push(word)
    else
      given.set(name, flags[name]?.type === 'option' ? (attached ?? rest.next().value) : undefined)
  }
  const added: string[] = []
  for (const prefix of ['', 'from-']) {
    const [flag, file] = [`${prefix}bootstrap-server`, given.get(`${prefix}command-config`)]
    const meansCluster = (prefix === '' ? MEANS_CLUSTER[id] : undefined) ?? hasNoPath
    const isNamed = given.has(flag) || given.has('bootstrap-controller')
    if (file === undefined || !(flag in flags) || isNamed) continue
    if (file === '') throw emptyError(`--${prefix}command-config`, 'input')
    if (!meansCluster(paths, given.has('schema-registry'))) continue
    const { readBootstrapServers } = await import('../../operations/cluster/bootstrap-servers.ts')
    const bootstrap = readBootstrapServers(file)
    if (bootstrap === undefined) {
      throw new InvalidArgumentError(`${file} has no bootstrap.servers`, {
        hint: `add them to the file, or give --${flag} HOST:PORT`,
      })
    }
    if (prefix === '' && (WRITERS.includes(id) || given.has('execute')))
      onNote(`the destination is the cluster at ${bootstrap}, which ${file} names`)
    added.push(`--${flag}`, bootstrap)
  }
  return [...added, ...words]
}
