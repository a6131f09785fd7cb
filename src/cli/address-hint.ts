import { existsSync } from 'node:fs'
import { NotAPartitionError } from '../base/errors.ts'
import { shellQuoted } from '../base/text/shell-quoted.ts'
import { isHostPort } from '../base/text/host-port.ts'

/**
 * Returns a hint for a user who gave a broker's address (HOST:PORT) where the command expects a
 * path. The hint names the flag that takes the address, or suggests `mirror` if the command cannot
 * read a cluster. Returns undefined for any other error.
 * @param flags the command's flag definitions, by name
 */
export function addressHint(
  error: unknown,
  flags: Readonly<Record<string, unknown>>,
): string | undefined {
  if (!(error instanceof NotAPartitionError)) return undefined
  const { file: address = '' } = error
  if (!isHostPort(address) || existsSync(address)) return undefined
  if ('bootstrap-controller' in flags) {
    return 'to ask a running cluster, give --bootstrap-controller HOST:PORT or --bootstrap-server HOST:PORT'
  }
  if ('bootstrap-server' in flags) {
    const { dependsOn } = flags['bootstrap-server'] as { readonly dependsOn?: readonly string[] }
    return dependsOn?.includes('topic') === true
      ? `to read a topic of a running cluster, give "--bootstrap-server ${address} --topic NAME"`
      : `to ask a running cluster, give "--bootstrap-server ${address}"`
  }
  return `this command reads a broker's log directory, even while the broker runs; to copy a cluster into a directory, run "kafkats mirror DIR --bootstrap-server ${shellQuoted(address)} --once --keep 30d"`
}
