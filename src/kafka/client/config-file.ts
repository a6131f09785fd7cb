import { isUtf8 } from 'node:buffer'
import { findFile } from '../../base/platform/file-identity.ts'
import { parseProperties } from '../../storage/index.ts'
import { decodeTextFile, readSmallFile } from '../../base/text/text-file.ts'

/**
 * The names of settings that only librdkafka has, and below those that only Java has. They reveal
 * the syntax of a file.
 */
const ONLY_LIBRDKAFKA =
  /^(metadata\.broker\.list|enable\.ssl\.|ssl\.(ca|certificate|key)\.(location|pem)|sasl\.(mechanisms|username|password|kerberos\.(keytab|principal)|oauthbearer\.(method|client\.(id|secret))))/
const ONLY_JAVA = /^(sasl\.jaas\.config|ssl\.truststore\.|ssl\.keystore\.(type|key))/

/**
 * The contents of the pipes that have been read, keyed by path. A pipe can be read only once, and
 * both a cluster and a schema registry may need it.
 */
const PIPES = new Map<string, Buffer>()

/**
 * Reads the settings of a client from a file or a pipe. The names of the settings decide whether it
 * is parsed in the syntax of Java or of kcat, which differ in what a backslash and a letter outside
 * ASCII mean in a password or a path.
 *
 * @throws CorruptCheckpointError for an escape that Java refuses
 */
export function readConfigFile(file: string): ReadonlyMap<string, string> {
  const bytes = PIPES.get(file) ?? readSmallFile(file)
  if (findFile(file)?.isFile() !== true) PIPES.set(file, bytes)
  const latin1 = bytes.toString('latin1')
  // Java reads one byte as a character. That would hide the first setting behind a byte order mark, and all of them in UTF-16.
  const hasBomOrIsUtf16 = /^(\xef\xbb\xbf|\xff\xfe|\xfe\xff)/.test(latin1) || latin1.includes('\0')
  const text = hasBomOrIsUtf16 ? decodeTextFile(bytes, file) : latin1
  return (
    kcatSettings(!hasBomOrIsUtf16 && isUtf8(bytes) ? bytes.toString() : text) ??
    parseProperties(text)
  )
}

/**
 * Parses a file of kcat, and returns undefined for a file of Java. kcat has a `name=value` on each
 * line, and its only escapes are `\:` and `\=`.
 */
function kcatSettings(text: string): Map<string, string> | undefined {
  const values = new Map<string, string>()
  for (const line of text.split(/[\r\n]/).map((each) => each.trim())) {
    if (line === '' || line.startsWith('#')) continue
    const [, name, value = ''] = /^([\w.-]+)\s*=(.*)$/s.exec(line) ?? []
    if (name === undefined || ONLY_JAVA.test(name)) return undefined
    const plain = value.replace(/\\([:=])/g, '$1')
    // PEM contains no backslashes, so `\n` can only stand for a line end.
    values.set(name, name.endsWith('.pem') ? plain.replaceAll('\\n', '\n') : plain)
  }
  return [...values.keys()].some((name) => ONLY_LIBRDKAFKA.test(name)) ? values : undefined
}
