/** Reads the addresses of a cluster from a client's properties file. */
import { CorruptCheckpointError, InvalidConfigError } from '../../base/errors.ts'
import { commaList } from '../../base/text/comma-list.ts'
import { isHostPort, withoutListener } from '../../base/text/host-port.ts'
import { readConfigFile } from '../../kafka/client/config-file.ts'
import { ClientConfigValues } from '../../kafka/client/config-values.ts'

/**
 * Returns the file's `bootstrap.servers` with commas between them, or undefined if it has none. As
 * in librdkafka, the setting may be called `metadata.broker.list`, and the default port is 9092.
 * @throws InvalidConfigError
 */
export function readBootstrapServers(file: string): string | undefined {
  try {
    const { get } = new ClientConfigValues(readConfigFile(file))
    const addresses = commaList(get('bootstrap.servers') ?? get('metadata.broker.list') ?? '').map(
      (each) => (/:\d+$/.test(each) ? each : `${each}:9092`),
    )
    if (addresses.map(withoutListener).every(isHostPort)) return addresses.join() || undefined
    throw new InvalidConfigError('bootstrap.servers is not a list of HOST:PORT')
  } catch (error) {
    if (!(error instanceof InvalidConfigError || error instanceof CorruptCheckpointError))
      throw error
    throw new InvalidConfigError(error.message, { file, hint: error.hint })
  }
}
