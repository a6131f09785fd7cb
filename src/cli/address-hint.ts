import { existsSync } from 'node:fs'
import { NotAPartitionError } from '../errors.ts'
import { shellQuoted } from '../text/shell-quoted.ts'
import { isHostPort } from '../text/host-port.ts'

/**
 * What to do about an address where a path is needed; undefined for another error.
 * @param flags of the command
 */
export function addressHint(
  error: unknown,
  flags: Readonly<Record<string, unknown>>,
): string | undefined {
  if (!(error instanceof NotAPartitionError)) return undefined
  const { file: address = '' } = error
  if (!isHostPort(address) || existsSync(address)) return undefined
  if ('bootstrap-controller' in flags) {
    return '"--bootstrap-controller HOST:PORT" asks the controllers of a running cluster, and --bootstrap-server its brokers'
  }
  if ('bootstrap-server' in flags) {
    const { dependsOn } = flags['bootstrap-server'] as { readonly dependsOn?: readonly string[] }
    return dependsOn?.includes('topic') === true
      ? `"--bootstrap-server ${address} --topic NAME" names a topic of a running cluster`
      : `"--bootstrap-server ${address}" asks a running cluster`
  }
  return `this command reads the directory of a broker, which may be running; "kafkats mirror DIR --bootstrap-server ${shellQuoted(address)} --once" copies a cluster into a directory`
}
