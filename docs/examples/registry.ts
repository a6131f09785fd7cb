import { startBroker } from '../../src/server/index.ts'

const broker = await startBroker({ topics: { orders: {} }, schemaRegistry: true })
// Give these addresses to any Kafka client and its serializers.
console.log(broker.bootstrapServers, broker.schemaRegistryUrl)
await broker.close()
