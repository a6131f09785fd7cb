/**
 * Words the `kafka-configs.sh` commands with which the user turns retention on again, after a
 * command has turned it off so that old records are not deleted at once.
 */
import { shellQuoted } from '../base/text/shell-quoted.ts'
import { hasWindowsShell } from '../base/platform/user.ts'
import type { PreviousRetention } from '../kafka/internal-topics/placement/destination-configs.ts'
import { wrap } from './wrap.ts'

const PLACEHOLDERS: Readonly<Record<string, string>> = {
  'retention.ms': 'MS',
  'retention.bytes': 'BYTES',
}

/**
 * Returns the flags of `kafka-configs.sh` that set retention limits, with placeholders for the user
 * to fill in. The previous limits would delete the records.
 */
export function placeholderFlags(retention: PreviousRetention): string {
  const pairs = Object.keys(retention).map((name) => `${name}=${PLACEHOLDERS[name]}`)
  return `--add-config ${pairs.join()}`
}

/**
 * Returns the text that a command prints after it has turned retention off.
 *
 * @param subject the words for the topics in the sentence
 *
 * @param topic the topic's name, or a placeholder, in the command
 */
export function retentionOffText(
  subject: string,
  topic: string,
  retention: PreviousRetention,
  width: number,
): string {
  const connection = ['--bootstrap-server', 'HOST:PORT']
  return [
    wrap(`Retention is off for ${subject}, so that old records are not deleted at once.`, width),
    'To turn it on:',
    configsCommand(connection, [topic], placeholderFlags(retention), width),
  ].join('\n')
}

/**
 * Returns the shell command that alters the configs of the topics. Kafka's tool takes one topic at
 * a time, so several need a loop. The name of a topic needs no quotes.
 */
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
