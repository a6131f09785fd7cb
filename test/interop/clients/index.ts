import { platformaticModule } from './install-platformatic.ts'
import { KafkaJsClient } from './kafkajs-client.ts'
import type { MatrixClient } from './matrix-client.ts'
import { ProgramClient } from './program-client.ts'

/** How each client of the matrix is started. A client that cannot be fetched rejects, and so fails its own tests alone. */
export const CLIENTS: Readonly<Record<string, () => Promise<MatrixClient>>> = {
  java: () => ProgramClient.java(),
  'kafka-python': () => ProgramClient.python('kafka-python'),
  'confluent-kafka': () => ProgramClient.python('confluent-kafka'),
  kafkajs: () => Promise.resolve(new KafkaJsClient()),
  platformatic: async () => {
    const { PlatformaticClient } = (await import(platformaticModule('client.ts').href)) as {
      PlatformaticClient: new () => MatrixClient
    }
    return new PlatformaticClient()
  },
}
