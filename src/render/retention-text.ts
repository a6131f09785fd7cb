import { shellQuoted } from '../base/text/shell-quoted.ts'
import { hasWindowsShell } from '../base/platform/user.ts'
import type { FormerRetention } from '../internal-topics/placement/destination-configs.ts'
import { wrap } from './wrap.ts'

const PLACEHOLDERS: Readonly<Record<string, string>> = {
  'retention.ms': 'MS',
  'retention.bytes': 'BYTES',
}

/** The flags of `kafka-configs.sh` that set limits, which the user has to fill in. The former ones would delete the records. */
export function placeholderFlags(retention: FormerRetention): string {
  const pairs = Object.keys(retention).map((name) => `${name}=${PLACEHOLDERS[name]}`)
  return `--add-config ${pairs.join()}`
}

/** What a command prints after it has turned retention off. @param subject the topics in the sentence */
export function retentionOffText(
  subject: string,
  topic: string,
  retention: FormerRetention,
  width: number,
): string {
  const connection = ['--bootstrap-server', 'HOST:PORT']
  return [
    wrap(`Retention is off for ${subject}, so that old records are not deleted at once.`, width),
    'To turn it on:',
    configsCommand(connection, [topic], placeholderFlags(retention), width),
  ].join('\n')
}

/** The tool takes one topic at a time. The name of a topic needs no quotes. */
export function configsCommand(
  connection: readonly string[],
  topics: readonly string[],
  flags: string,
  width: number,
): string {
  const alter = `${connection.map(shellQuoted).join(' ')} --alter`
  if (hasWindowsShell())
    return topics
      .map((topic) => `  kafka-configs.bat ${alter} --topic ${topic} ${flags}`)
      .join('\n')
  const tool = `kafka-configs.sh ${alter} \\`
  if (topics.length === 1) return `  ${tool}\n    --topic ${topics.join()} ${flags}`
  const loop = wrap(`for topic in ${topics.join(' ')}; do`, width - 6).replaceAll('\n', ' \\\n    ')
  return `  ${loop}\n    ${tool}\n      --topic "$topic" ${flags}\n  done`
}
