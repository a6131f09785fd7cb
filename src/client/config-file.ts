import { isUtf8 } from 'node:buffer'
import { findFile } from '../base/platform/file-identity.ts'
import { parseProperties } from '../storage/index.ts'
import { decodeText, readSmallFile } from '../base/text/text-file.ts'

const ONLY_LIBRDKAFKA =
  /^(metadata\.broker\.list|enable\.ssl\.|ssl\.(ca|certificate|key)\.(location|pem)|sasl\.(mechanisms|username|password|oauthbearer\.(method|client\.(id|secret))))/
const ONLY_JAVA = /^(sasl\.jaas\.config|ssl\.truststore\.|ssl\.keystore\.(type|key))/

/** A pipe can be read only once, and both a cluster and a registry may need it. */
const PIPES = new Map<string, Buffer>()

/**
 * Reads the settings of a client from a file or a pipe. The names tell whether it has the syntax of Java or of kcat, which differ in
 * what a backslash and a letter outside ASCII mean in a password or a path.
 *
 * @throws CorruptCheckpointError for an escape that Java refuses
 */
export function readConfigFile(file: string): ReadonlyMap<string, string> {
  const bytes = PIPES.get(file) ?? readSmallFile(file)
  if (findFile(file)?.isFile() !== true) PIPES.set(file, bytes)
  const latin1 = bytes.toString('latin1')
  // Java reads one byte as a character. That would hide the first setting behind a byte order mark, and all of them in UTF-16.
  const isMarked = /^(\xef\xbb\xbf|\xff\xfe|\xfe\xff)/.test(latin1) || latin1.includes('\0')
  const text = isMarked ? decodeText(bytes, file) : latin1
  return kcatSettings(!isMarked && isUtf8(bytes) ? bytes.toString() : text) ?? parseProperties(text)
}

/** Returns undefined for a file of Java. kcat has a `name=value` on each line, and its only escapes are `\:` and `\=`. */
function kcatSettings(text: string): Map<string, string> | undefined {
  const values = new Map<string, string>()
  for (const line of text.split(/[\r\n]/).map((each) => each.trim())) {
    if (line === '' || line.startsWith('#')) continue
    const [, name, value = ''] = /^([\w.-]+)\s*=(.*)$/s.exec(line) ?? []
    if (name === undefined || ONLY_JAVA.test(name)) return undefined
    const plain = value.replace(/\\([:=])/g, '$1')
    // PEM has no backslash of its own, so one stands for a line end.
    values.set(name, name.endsWith('.pem') ? plain.replaceAll('\\n', '\n') : plain)
  }
  return [...values.keys()].some((name) => ONLY_LIBRDKAFKA.test(name)) ? values : undefined
}
