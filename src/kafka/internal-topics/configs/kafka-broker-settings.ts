/**
 * The table of Kafka's broker settings, with their types and defaults, and Kafka's rules for which
 * of them are secret and which can be changed on a running broker.
 */
import { isSince } from '../metadata/releases.ts'
import { memoizeByLevel } from './settings-by-level.ts'
import type { ConfigType } from './config-def.ts'

/**
 * Whether a setting can be changed while a broker runs: not at all (`fixed`), for the whole cluster
 * (`cluster`), or only for one broker at a time (`node`). Kafka's documentation calls these update
 * modes read-only, cluster-wide and per-broker.
 */
export type UpdateMode = 'fixed' | 'cluster' | 'node'

export interface KafkaBrokerSetting {
  readonly type: ConfigType
  /** The default as Kafka prints it, or null if there is none. */
  readonly defaultValue: string | null
  readonly updateMode: UpdateMode
}

type Row = readonly [
  name: string,
  type: ConfigType,
  defaultValue: string | null,
  altered: UpdateMode,
]

/**
 * Every broker setting of Kafka 4.1, including those that kafkats does not use.
 * test/interop/serve/raw-admin.test.ts compares the table with a real broker's description of its
 * settings.
 *
 * Kafka: core/server/KafkaConfig.scala, DynamicBrokerConfig.scala
 */
// prettier-ignore
const ROWS: readonly Row[] = [
  ['add.partitions.to.txn.retry.backoff.max.ms', 'INT', '100', 'fixed'],
  ['add.partitions.to.txn.retry.backoff.ms', 'INT', '20', 'fixed'],
  ['advertised.listeners', 'STRING', null, 'fixed'],
  ['alter.config.policy.class.name', 'CLASS', null, 'fixed'],
  ['alter.log.dirs.replication.quota.window.num', 'INT', '11', 'fixed'],
  ['alter.log.dirs.replication.quota.window.size.seconds', 'INT', '1', 'fixed'],
  ['authorizer.class.name', 'STRING', '', 'fixed'],
  ['auto.create.topics.enable', 'BOOLEAN', 'true', 'fixed'],
  ['auto.leader.rebalance.enable', 'BOOLEAN', 'true', 'fixed'],
  ['background.threads', 'INT', '10', 'cluster'],
  ['broker.heartbeat.interval.ms', 'INT', '2000', 'fixed'],
  ['broker.id', 'INT', '-1', 'fixed'],
  ['broker.rack', 'STRING', null, 'fixed'],
  ['broker.session.timeout.ms', 'INT', '9000', 'fixed'],
  ['client.quota.callback.class', 'CLASS', null, 'fixed'],
  ['compression.gzip.level', 'INT', '-1', 'cluster'],
  ['compression.lz4.level', 'INT', '9', 'cluster'],
  ['compression.type', 'STRING', 'producer', 'cluster'],
  ['compression.zstd.level', 'INT', '3', 'cluster'],
  ['connection.failed.authentication.delay.ms', 'INT', '100', 'fixed'],
  ['connections.max.idle.ms', 'LONG', '600000', 'fixed'],
  ['connections.max.reauth.ms', 'LONG', '0', 'fixed'],
  ['controlled.shutdown.enable', 'BOOLEAN', 'true', 'fixed'],
  ['controller.listener.names', 'STRING', null, 'fixed'],
  ['controller.quorum.append.linger.ms', 'INT', '25', 'fixed'],
  ['controller.quorum.bootstrap.servers', 'LIST', '', 'fixed'],
  ['controller.quorum.election.backoff.max.ms', 'INT', '1000', 'fixed'],
  ['controller.quorum.election.timeout.ms', 'INT', '1000', 'fixed'],
  ['controller.quorum.fetch.timeout.ms', 'INT', '2000', 'fixed'],
  ['controller.quorum.request.timeout.ms', 'INT', '2000', 'fixed'],
  ['controller.quorum.retry.backoff.ms', 'INT', '20', 'fixed'],
  ['controller.quorum.voters', 'LIST', '', 'fixed'],
  ['controller.quota.window.num', 'INT', '11', 'fixed'],
  ['controller.quota.window.size.seconds', 'INT', '1', 'fixed'],
  ['controller.socket.timeout.ms', 'INT', '30000', 'fixed'],
  ['create.topic.policy.class.name', 'CLASS', null, 'fixed'],
  ['default.replication.factor', 'INT', '1', 'fixed'],
  ['delegation.token.expiry.check.interval.ms', 'LONG', '3600000', 'fixed'],
  ['delegation.token.expiry.time.ms', 'LONG', '86400000', 'fixed'],
  ['delegation.token.max.lifetime.ms', 'LONG', '604800000', 'fixed'],
  ['delegation.token.secret.key', 'PASSWORD', null, 'fixed'],
  ['delete.records.purgatory.purge.interval.requests', 'INT', '1', 'fixed'],
  ['delete.topic.enable', 'BOOLEAN', 'true', 'fixed'],
  ['early.start.listeners', 'STRING', null, 'fixed'],
  ['fetch.max.bytes', 'INT', '57671680', 'fixed'],
  ['fetch.purgatory.purge.interval.requests', 'INT', '1000', 'fixed'],
  ['group.consumer.assignors', 'LIST', 'uniform,range', 'fixed'],
  ['group.consumer.heartbeat.interval.ms', 'INT', '5000', 'fixed'],
  ['group.consumer.max.heartbeat.interval.ms', 'INT', '15000', 'fixed'],
  ['group.consumer.max.session.timeout.ms', 'INT', '60000', 'fixed'],
  ['group.consumer.max.size', 'INT', '2147483647', 'fixed'],
  ['group.consumer.migration.policy', 'STRING', 'bidirectional', 'fixed'],
  ['group.consumer.min.heartbeat.interval.ms', 'INT', '5000', 'fixed'],
  ['group.consumer.min.session.timeout.ms', 'INT', '45000', 'fixed'],
  ['group.consumer.session.timeout.ms', 'INT', '45000', 'fixed'],
  ['group.coordinator.append.linger.ms', 'INT', '5', 'fixed'],
  ['group.coordinator.rebalance.protocols', 'LIST', 'classic,consumer,streams', 'fixed'],
  ['group.coordinator.threads', 'INT', '4', 'fixed'],
  ['group.initial.rebalance.delay.ms', 'INT', '3000', 'fixed'],
  ['group.max.session.timeout.ms', 'INT', '1800000', 'fixed'],
  ['group.max.size', 'INT', '2147483647', 'fixed'],
  ['group.min.session.timeout.ms', 'INT', '6000', 'fixed'],
  ['group.share.assignors', 'LIST', 'simple', 'fixed'],
  ['group.share.delivery.count.limit', 'INT', '5', 'fixed'],
  ['group.share.heartbeat.interval.ms', 'INT', '5000', 'fixed'],
  ['group.share.max.heartbeat.interval.ms', 'INT', '15000', 'fixed'],
  ['group.share.max.record.lock.duration.ms', 'INT', '60000', 'fixed'],
  ['group.share.max.session.timeout.ms', 'INT', '60000', 'fixed'],
  ['group.share.max.share.sessions', 'INT', '2000', 'fixed'],
  ['group.share.max.size', 'INT', '200', 'fixed'],
  ['group.share.min.heartbeat.interval.ms', 'INT', '5000', 'fixed'],
  ['group.share.min.record.lock.duration.ms', 'INT', '15000', 'fixed'],
  ['group.share.min.session.timeout.ms', 'INT', '45000', 'fixed'],
  ['group.share.partition.max.record.locks', 'INT', '2000', 'fixed'],
  ['group.share.record.lock.duration.ms', 'INT', '30000', 'fixed'],
  ['group.share.session.timeout.ms', 'INT', '45000', 'fixed'],
  ['group.streams.heartbeat.interval.ms', 'INT', '5000', 'fixed'],
  ['group.streams.max.heartbeat.interval.ms', 'INT', '15000', 'fixed'],
  ['group.streams.max.session.timeout.ms', 'INT', '60000', 'fixed'],
  ['group.streams.max.size', 'INT', '2147483647', 'fixed'],
  ['group.streams.max.standby.replicas', 'INT', '2', 'fixed'],
  ['group.streams.min.heartbeat.interval.ms', 'INT', '5000', 'fixed'],
  ['group.streams.min.session.timeout.ms', 'INT', '45000', 'fixed'],
  ['group.streams.num.standby.replicas', 'INT', '0', 'fixed'],
  ['group.streams.session.timeout.ms', 'INT', '45000', 'fixed'],
  ['initial.broker.registration.timeout.ms', 'INT', '60000', 'fixed'],
  ['inter.broker.listener.name', 'STRING', null, 'fixed'],
  ['kafka.metrics.polling.interval.secs', 'INT', '10', 'fixed'],
  ['kafka.metrics.reporters', 'LIST', '', 'fixed'],
  ['leader.imbalance.check.interval.seconds', 'LONG', '300', 'fixed'],
  ['listener.security.protocol.map', 'STRING', 'SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT', 'node'],
  ['listeners', 'STRING', 'PLAINTEXT://:9092', 'node'],
  ['log.cleaner.backoff.ms', 'LONG', '15000', 'cluster'],
  ['log.cleaner.dedupe.buffer.size', 'LONG', '134217728', 'cluster'],
  ['log.cleaner.delete.retention.ms', 'LONG', '86400000', 'cluster'],
  ['log.cleaner.enable', 'BOOLEAN', 'true', 'fixed'],
  ['log.cleaner.io.buffer.load.factor', 'DOUBLE', '0.9', 'cluster'],
  ['log.cleaner.io.buffer.size', 'INT', '524288', 'cluster'],
  ['log.cleaner.io.max.bytes.per.second', 'DOUBLE', '1.7976931348623157E308', 'cluster'],
  ['log.cleaner.max.compaction.lag.ms', 'LONG', '9223372036854775807', 'cluster'],
  ['log.cleaner.min.cleanable.ratio', 'DOUBLE', '0.5', 'cluster'],
  ['log.cleaner.min.compaction.lag.ms', 'LONG', '0', 'cluster'],
  ['log.cleaner.threads', 'INT', '1', 'cluster'],
  ['log.cleanup.policy', 'LIST', 'delete', 'cluster'],
  ['log.dir', 'STRING', '/tmp/kafka-logs', 'fixed'],
  ['log.dir.failure.timeout.ms', 'LONG', '30000', 'fixed'],
  ['log.dirs', 'STRING', null, 'fixed'],
  ['log.flush.interval.messages', 'LONG', '9223372036854775807', 'cluster'],
  ['log.flush.interval.ms', 'LONG', null, 'cluster'],
  ['log.flush.offset.checkpoint.interval.ms', 'INT', '60000', 'fixed'],
  ['log.flush.scheduler.interval.ms', 'LONG', '9223372036854775807', 'fixed'],
  ['log.flush.start.offset.checkpoint.interval.ms', 'INT', '60000', 'fixed'],
  ['log.index.interval.bytes', 'INT', '4096', 'cluster'],
  ['log.index.size.max.bytes', 'INT', '10485760', 'cluster'],
  ['log.local.retention.bytes', 'LONG', '-2', 'cluster'],
  ['log.local.retention.ms', 'LONG', '-2', 'cluster'],
  ['log.message.timestamp.after.max.ms', 'LONG', '3600000', 'cluster'],
  ['log.message.timestamp.before.max.ms', 'LONG', '9223372036854775807', 'cluster'],
  ['log.message.timestamp.type', 'STRING', 'CreateTime', 'cluster'],
  ['log.preallocate', 'BOOLEAN', 'false', 'cluster'],
  ['log.retention.bytes', 'LONG', '-1', 'cluster'],
  ['log.retention.check.interval.ms', 'LONG', '300000', 'fixed'],
  ['log.retention.hours', 'INT', '168', 'fixed'],
  ['log.retention.minutes', 'INT', null, 'fixed'],
  ['log.retention.ms', 'LONG', null, 'cluster'],
  ['log.roll.hours', 'INT', '168', 'fixed'],
  ['log.roll.jitter.hours', 'INT', '0', 'fixed'],
  ['log.roll.jitter.ms', 'LONG', null, 'cluster'],
  ['log.roll.ms', 'LONG', null, 'cluster'],
  ['log.segment.bytes', 'INT', '1073741824', 'cluster'],
  ['log.segment.delete.delay.ms', 'LONG', '60000', 'cluster'],
  ['max.connection.creation.rate', 'INT', '2147483647', 'cluster'],
  ['max.connections', 'INT', '2147483647', 'cluster'],
  ['max.connections.per.ip', 'INT', '2147483647', 'cluster'],
  ['max.connections.per.ip.overrides', 'STRING', '', 'cluster'],
  ['max.incremental.fetch.session.cache.slots', 'INT', '1000', 'fixed'],
  ['max.request.partition.size.limit', 'INT', '2000', 'fixed'],
  ['message.max.bytes', 'INT', '1048588', 'cluster'],
  ['metadata.log.dir', 'STRING', null, 'fixed'],
  ['metadata.log.max.record.bytes.between.snapshots', 'LONG', '20971520', 'fixed'],
  ['metadata.log.max.snapshot.interval.ms', 'LONG', '3600000', 'fixed'],
  ['metadata.log.segment.bytes', 'INT', '1073741824', 'fixed'],
  ['metadata.log.segment.ms', 'LONG', '604800000', 'fixed'],
  ['metadata.max.idle.interval.ms', 'INT', '500', 'fixed'],
  ['metadata.max.retention.bytes', 'LONG', '104857600', 'fixed'],
  ['metadata.max.retention.ms', 'LONG', '604800000', 'fixed'],
  ['metric.reporters', 'LIST', 'org.apache.kafka.common.metrics.JmxReporter', 'cluster'],
  ['metrics.num.samples', 'INT', '2', 'fixed'],
  ['metrics.recording.level', 'STRING', 'INFO', 'fixed'],
  ['metrics.sample.window.ms', 'LONG', '30000', 'fixed'],
  ['min.insync.replicas', 'INT', '1', 'cluster'],
  ['node.id', 'INT', null, 'fixed'],
  ['num.io.threads', 'INT', '8', 'cluster'],
  ['num.network.threads', 'INT', '3', 'cluster'],
  ['num.partitions', 'INT', '1', 'fixed'],
  ['num.recovery.threads.per.data.dir', 'INT', '2', 'cluster'],
  ['num.replica.alter.log.dirs.threads', 'INT', null, 'fixed'],
  ['num.replica.fetchers', 'INT', '1', 'cluster'],
  ['offset.metadata.max.bytes', 'INT', '4096', 'fixed'],
  ['offsets.commit.timeout.ms', 'INT', '5000', 'fixed'],
  ['offsets.load.buffer.size', 'INT', '5242880', 'fixed'],
  ['offsets.retention.check.interval.ms', 'LONG', '600000', 'fixed'],
  ['offsets.retention.minutes', 'INT', '10080', 'fixed'],
  ['offsets.topic.compression.codec', 'INT', '0', 'fixed'],
  ['offsets.topic.num.partitions', 'INT', '50', 'fixed'],
  ['offsets.topic.replication.factor', 'SHORT', '3', 'fixed'],
  ['offsets.topic.segment.bytes', 'INT', '104857600', 'fixed'],
  ['principal.builder.class', 'CLASS', 'org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder', 'node'],
  ['process.roles', 'LIST', null, 'fixed'],
  ['producer.id.expiration.ms', 'INT', '86400000', 'cluster'],
  ['producer.purgatory.purge.interval.requests', 'INT', '1000', 'fixed'],
  ['queued.max.request.bytes', 'LONG', '-1', 'fixed'],
  ['queued.max.requests', 'INT', '500', 'fixed'],
  ['quota.window.num', 'INT', '11', 'fixed'],
  ['quota.window.size.seconds', 'INT', '1', 'fixed'],
  ['remote.fetch.max.wait.ms', 'INT', '500', 'cluster'],
  ['remote.list.offsets.request.timeout.ms', 'LONG', '30000', 'cluster'],
  ['remote.log.index.file.cache.total.size.bytes', 'LONG', '1073741824', 'cluster'],
  ['remote.log.manager.copier.thread.pool.size', 'INT', '10', 'cluster'],
  ['remote.log.manager.copy.max.bytes.per.second', 'LONG', '9223372036854775807', 'cluster'],
  ['remote.log.manager.copy.quota.window.num', 'INT', '11', 'fixed'],
  ['remote.log.manager.copy.quota.window.size.seconds', 'INT', '1', 'fixed'],
  ['remote.log.manager.expiration.thread.pool.size', 'INT', '10', 'cluster'],
  ['remote.log.manager.fetch.max.bytes.per.second', 'LONG', '9223372036854775807', 'cluster'],
  ['remote.log.manager.fetch.quota.window.num', 'INT', '11', 'fixed'],
  ['remote.log.manager.fetch.quota.window.size.seconds', 'INT', '1', 'fixed'],
  ['remote.log.manager.task.interval.ms', 'LONG', '30000', 'fixed'],
  ['remote.log.manager.thread.pool.size', 'INT', '2', 'fixed'],
  ['remote.log.metadata.custom.metadata.max.bytes', 'INT', '128', 'fixed'],
  ['remote.log.metadata.manager.class.name', 'STRING', 'org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager', 'fixed'],
  ['remote.log.metadata.manager.class.path', 'STRING', null, 'fixed'],
  ['remote.log.metadata.manager.impl.prefix', 'STRING', 'rlmm.config.', 'fixed'],
  ['remote.log.metadata.manager.listener.name', 'STRING', null, 'fixed'],
  ['remote.log.reader.max.pending.tasks', 'INT', '100', 'fixed'],
  ['remote.log.reader.threads', 'INT', '10', 'cluster'],
  ['remote.log.storage.manager.class.name', 'STRING', null, 'fixed'],
  ['remote.log.storage.manager.class.path', 'STRING', null, 'fixed'],
  ['remote.log.storage.manager.impl.prefix', 'STRING', 'rsm.config.', 'fixed'],
  ['remote.log.storage.system.enable', 'BOOLEAN', 'false', 'fixed'],
  ['replica.fetch.backoff.ms', 'INT', '1000', 'fixed'],
  ['replica.fetch.max.bytes', 'INT', '1048576', 'fixed'],
  ['replica.fetch.min.bytes', 'INT', '1', 'fixed'],
  ['replica.fetch.response.max.bytes', 'INT', '10485760', 'fixed'],
  ['replica.fetch.wait.max.ms', 'INT', '500', 'fixed'],
  ['replica.high.watermark.checkpoint.interval.ms', 'LONG', '5000', 'fixed'],
  ['replica.lag.time.max.ms', 'LONG', '30000', 'fixed'],
  ['replica.selector.class', 'STRING', null, 'fixed'],
  ['replica.socket.receive.buffer.bytes', 'INT', '65536', 'fixed'],
  ['replica.socket.timeout.ms', 'INT', '30000', 'fixed'],
  ['replication.quota.window.num', 'INT', '11', 'fixed'],
  ['replication.quota.window.size.seconds', 'INT', '1', 'fixed'],
  ['request.timeout.ms', 'INT', '30000', 'fixed'],
  ['sasl.client.callback.handler.class', 'CLASS', null, 'fixed'],
  ['sasl.enabled.mechanisms', 'LIST', 'GSSAPI', 'node'],
  ['sasl.jaas.config', 'PASSWORD', null, 'node'],
  ['sasl.kerberos.kinit.cmd', 'STRING', '/usr/bin/kinit', 'node'],
  ['sasl.kerberos.min.time.before.relogin', 'LONG', '60000', 'node'],
  ['sasl.kerberos.principal.to.local.rules', 'LIST', 'DEFAULT', 'node'],
  ['sasl.kerberos.service.name', 'STRING', null, 'node'],
  ['sasl.kerberos.ticket.renew.jitter', 'DOUBLE', '0.05', 'node'],
  ['sasl.kerberos.ticket.renew.window.factor', 'DOUBLE', '0.8', 'node'],
  ['sasl.login.callback.handler.class', 'CLASS', null, 'fixed'],
  ['sasl.login.class', 'CLASS', null, 'fixed'],
  ['sasl.login.connect.timeout.ms', 'INT', null, 'fixed'],
  ['sasl.login.read.timeout.ms', 'INT', null, 'fixed'],
  ['sasl.login.refresh.buffer.seconds', 'SHORT', '300', 'node'],
  ['sasl.login.refresh.min.period.seconds', 'SHORT', '60', 'node'],
  ['sasl.login.refresh.window.factor', 'DOUBLE', '0.8', 'node'],
  ['sasl.login.refresh.window.jitter', 'DOUBLE', '0.05', 'node'],
  ['sasl.login.retry.backoff.max.ms', 'LONG', '10000', 'fixed'],
  ['sasl.login.retry.backoff.ms', 'LONG', '100', 'fixed'],
  ['sasl.mechanism.controller.protocol', 'STRING', 'GSSAPI', 'fixed'],
  ['sasl.mechanism.inter.broker.protocol', 'STRING', 'GSSAPI', 'node'],
  ['sasl.oauthbearer.assertion.algorithm', 'STRING', 'RS256', 'fixed'],
  ['sasl.oauthbearer.assertion.claim.aud', 'STRING', null, 'fixed'],
  ['sasl.oauthbearer.assertion.claim.exp.seconds', 'INT', '300', 'fixed'],
  ['sasl.oauthbearer.assertion.claim.iss', 'STRING', null, 'fixed'],
  ['sasl.oauthbearer.assertion.claim.jti.include', 'BOOLEAN', 'false', 'fixed'],
  ['sasl.oauthbearer.assertion.claim.nbf.seconds', 'INT', '60', 'fixed'],
  ['sasl.oauthbearer.assertion.claim.sub', 'STRING', null, 'fixed'],
  ['sasl.oauthbearer.assertion.file', 'STRING', null, 'fixed'],
  ['sasl.oauthbearer.assertion.private.key.file', 'STRING', null, 'fixed'],
  ['sasl.oauthbearer.assertion.private.key.passphrase', 'PASSWORD', null, 'fixed'],
  ['sasl.oauthbearer.assertion.template.file', 'STRING', null, 'fixed'],
  ['sasl.oauthbearer.client.credentials.client.id', 'STRING', null, 'fixed'],
  ['sasl.oauthbearer.client.credentials.client.secret', 'PASSWORD', null, 'fixed'],
  ['sasl.oauthbearer.clock.skew.seconds', 'INT', '30', 'fixed'],
  ['sasl.oauthbearer.expected.audience', 'LIST', null, 'fixed'],
  ['sasl.oauthbearer.expected.issuer', 'STRING', null, 'fixed'],
  ['sasl.oauthbearer.jwks.endpoint.refresh.ms', 'LONG', '3600000', 'fixed'],
  ['sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms', 'LONG', '10000', 'fixed'],
  ['sasl.oauthbearer.jwks.endpoint.retry.backoff.ms', 'LONG', '100', 'fixed'],
  ['sasl.oauthbearer.jwks.endpoint.url', 'STRING', null, 'fixed'],
  ['sasl.oauthbearer.jwt.retriever.class', 'CLASS', 'org.apache.kafka.common.security.oauthbearer.DefaultJwtRetriever', 'fixed'],
  ['sasl.oauthbearer.jwt.validator.class', 'CLASS', 'org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator', 'fixed'],
  ['sasl.oauthbearer.scope', 'STRING', null, 'fixed'],
  ['sasl.oauthbearer.scope.claim.name', 'STRING', 'scope', 'fixed'],
  ['sasl.oauthbearer.sub.claim.name', 'STRING', 'sub', 'fixed'],
  ['sasl.oauthbearer.token.endpoint.url', 'STRING', null, 'fixed'],
  ['sasl.server.callback.handler.class', 'CLASS', null, 'fixed'],
  ['sasl.server.max.receive.size', 'INT', '524288', 'fixed'],
  ['security.inter.broker.protocol', 'STRING', 'PLAINTEXT', 'fixed'],
  ['security.providers', 'STRING', null, 'fixed'],
  ['share.coordinator.append.linger.ms', 'INT', '5', 'fixed'],
  ['share.coordinator.load.buffer.size', 'INT', '5242880', 'fixed'],
  ['share.coordinator.snapshot.update.records.per.snapshot', 'INT', '500', 'fixed'],
  ['share.coordinator.state.topic.compression.codec', 'INT', '0', 'fixed'],
  ['share.coordinator.state.topic.min.isr', 'SHORT', '2', 'fixed'],
  ['share.coordinator.state.topic.num.partitions', 'INT', '50', 'fixed'],
  ['share.coordinator.state.topic.replication.factor', 'SHORT', '3', 'fixed'],
  ['share.coordinator.state.topic.segment.bytes', 'INT', '104857600', 'fixed'],
  ['share.coordinator.threads', 'INT', '1', 'fixed'],
  ['share.coordinator.write.timeout.ms', 'INT', '5000', 'fixed'],
  ['share.fetch.purgatory.purge.interval.requests', 'INT', '1000', 'fixed'],
  ['socket.connection.setup.timeout.max.ms', 'LONG', '30000', 'fixed'],
  ['socket.connection.setup.timeout.ms', 'LONG', '10000', 'fixed'],
  ['socket.listen.backlog.size', 'INT', '50', 'fixed'],
  ['socket.receive.buffer.bytes', 'INT', '102400', 'fixed'],
  ['socket.request.max.bytes', 'INT', '104857600', 'fixed'],
  ['socket.send.buffer.bytes', 'INT', '102400', 'fixed'],
  ['ssl.allow.dn.changes', 'BOOLEAN', 'false', 'fixed'],
  ['ssl.allow.san.changes', 'BOOLEAN', 'false', 'fixed'],
  ['ssl.cipher.suites', 'LIST', '', 'node'],
  ['ssl.client.auth', 'STRING', 'none', 'node'],
  ['ssl.enabled.protocols', 'LIST', 'TLSv1.2,TLSv1.3', 'node'],
  ['ssl.endpoint.identification.algorithm', 'STRING', 'https', 'node'],
  ['ssl.engine.factory.class', 'CLASS', null, 'node'],
  ['ssl.key.password', 'PASSWORD', null, 'node'],
  ['ssl.keymanager.algorithm', 'STRING', 'SunX509', 'node'],
  ['ssl.keystore.certificate.chain', 'PASSWORD', null, 'node'],
  ['ssl.keystore.key', 'PASSWORD', null, 'node'],
  ['ssl.keystore.location', 'STRING', null, 'node'],
  ['ssl.keystore.password', 'PASSWORD', null, 'node'],
  ['ssl.keystore.type', 'STRING', 'JKS', 'node'],
  ['ssl.principal.mapping.rules', 'STRING', 'DEFAULT', 'fixed'],
  ['ssl.protocol', 'STRING', 'TLSv1.3', 'node'],
  ['ssl.provider', 'STRING', null, 'node'],
  ['ssl.secure.random.implementation', 'STRING', null, 'node'],
  ['ssl.trustmanager.algorithm', 'STRING', 'PKIX', 'node'],
  ['ssl.truststore.certificates', 'PASSWORD', null, 'node'],
  ['ssl.truststore.location', 'STRING', null, 'node'],
  ['ssl.truststore.password', 'PASSWORD', null, 'node'],
  ['ssl.truststore.type', 'STRING', 'JKS', 'node'],
  ['telemetry.max.bytes', 'INT', '1048576', 'fixed'],
  ['transaction.abort.timed.out.transaction.cleanup.interval.ms', 'INT', '10000', 'fixed'],
  ['transaction.max.timeout.ms', 'INT', '900000', 'fixed'],
  ['transaction.partition.verification.enable', 'BOOLEAN', 'true', 'cluster'],
  ['transaction.remove.expired.transaction.cleanup.interval.ms', 'INT', '3600000', 'fixed'],
  ['transaction.state.log.load.buffer.size', 'INT', '5242880', 'fixed'],
  ['transaction.state.log.min.isr', 'INT', '2', 'fixed'],
  ['transaction.state.log.num.partitions', 'INT', '50', 'fixed'],
  ['transaction.state.log.replication.factor', 'SHORT', '3', 'fixed'],
  ['transaction.state.log.segment.bytes', 'INT', '104857600', 'fixed'],
  ['transaction.two.phase.commit.enable', 'BOOLEAN', 'false', 'fixed'],
  ['transactional.id.expiration.ms', 'INT', '604800000', 'fixed'],
  ['unclean.leader.election.enable', 'BOOLEAN', 'false', 'cluster'],
]

/** The rows that each release after 4.1 added or changed. */
// prettier-ignore
const LATER_ROWS: Readonly<Record<string, readonly Row[]>> = {
  '4.2': [
    ['advertised.listeners', 'LIST', null, 'fixed'],
    ['config.providers', 'LIST', '', 'cluster'],
    ['controller.listener.names', 'LIST', null, 'fixed'],
    ['controller.quorum.auto.join.enable', 'BOOLEAN', 'false', 'fixed'],
    ['early.start.listeners', 'LIST', null, 'fixed'],
    ['group.coordinator.append.linger.ms', 'INT', '-1', 'fixed'],
    ['group.streams.initial.rebalance.delay.ms', 'INT', '3000', 'fixed'],
    ['listeners', 'LIST', 'PLAINTEXT://:9092', 'node'],
    ['log.dir', 'LIST', '/tmp/kafka-logs', 'fixed'],
    ['log.dirs', 'LIST', null, 'fixed'],
    ['remote.log.manager.follower.thread.pool.size', 'INT', '2', 'cluster'],
    ['sasl.oauthbearer.expected.audience', 'LIST', '', 'fixed'],
    ['share.coordinator.append.linger.ms', 'INT', '-1', 'fixed'],
  ],
  '4.3': [
    ['controller.quorum.fetch.max.bytes', 'INT', '1048576', 'fixed'],
    ['controller.quorum.fetch.snapshot.max.bytes', 'INT', '1048576', 'fixed'],
    ['cordoned.log.dirs', 'LIST', '', 'node'],
    ['follower.fetch.last.tiered.offset.enable', 'BOOLEAN', 'false', 'cluster'],
    ['group.consumer.assignment.interval.ms', 'INT', '1000', 'cluster'],
    ['group.consumer.max.assignment.interval.ms', 'INT', '15000', 'fixed'],
    ['group.consumer.min.assignment.interval.ms', 'INT', '0', 'fixed'],
    ['group.coordinator.background.threads', 'INT', '2', 'fixed'],
    ['group.coordinator.cached.buffer.max.bytes', 'INT', '1048588', 'cluster'],
    ['group.share.assignment.interval.ms', 'INT', '1000', 'cluster'],
    ['group.share.max.assignment.interval.ms', 'INT', '15000', 'fixed'],
    ['group.share.max.delivery.count.limit', 'INT', '10', 'fixed'],
    ['group.share.max.partition.max.record.locks', 'INT', '4000', 'fixed'],
    ['group.share.min.assignment.interval.ms', 'INT', '0', 'fixed'],
    ['group.share.min.delivery.count.limit', 'INT', '2', 'fixed'],
    ['group.share.min.partition.max.record.locks', 'INT', '100', 'fixed'],
    ['group.streams.assignment.interval.ms', 'INT', '1000', 'cluster'],
    ['group.streams.max.assignment.interval.ms', 'INT', '15000', 'fixed'],
    ['group.streams.min.assignment.interval.ms', 'INT', '0', 'fixed'],
    ['share.coordinator.cached.buffer.max.bytes', 'INT', '1048588', 'cluster'],
  ],
  '4.4': [
    ['errors.deadletterqueue.auto.create.topics.enable', 'BOOLEAN', 'false', 'cluster'],
    ['errors.deadletterqueue.topic.name.prefix', 'STRING', 'dlq.', 'cluster'],
    ['group.streams.assignors', 'LIST', 'sticky', 'fixed'],
    ['group.streams.rack.aware.assignment.tags', 'LIST', '', 'fixed'],
    ['group.streams.topology.description.plugin.class', 'CLASS', null, 'fixed'],
    ['log.remote.copy.lag.bytes', 'LONG', '-1', 'cluster'],
    ['log.remote.copy.lag.ms', 'LONG', '0', 'cluster'],
    ['max.decompressed.message.bytes', 'INT', '2147483639', 'cluster'],
    ['sasl.oauthbearer.allow.unverified.audience', 'BOOLEAN', 'false', 'fixed'],
    ['sasl.oauthbearer.allow.unverified.issuer', 'BOOLEAN', 'false', 'fixed'],
  ],
}

export type KafkaBrokerSettings = ReadonlyMap<string, KafkaBrokerSetting>

/**
 * Returns the broker settings, by name, of the Kafka release to which a level of metadata.version
 * belongs.
 */
export const brokerSettingsAt = memoizeByLevel((level): KafkaBrokerSettings => {
  const later = Object.entries(LATER_ROWS).filter(([release]) => isSince(release, level))
  return settingsOf([...ROWS, ...later.flatMap(([, changed]) => changed)])
})

/** The settings of Kafka 4.1, whose types and defaults kafkats uses at every level. */
export const KAFKA_BASE_SETTINGS = settingsOf(ROWS)

function settingsOf(rows: readonly Row[]): KafkaBrokerSettings {
  return new Map(
    rows.map(([name, type, defaultValue, altered]) => [
      name,
      { type, defaultValue, updateMode: altered },
    ]),
  )
}

/**
 * The settings that name a listener's key stores and secrets. A running broker accepts them only
 * with a listener's prefix.
 *
 * Kafka: common/config/SslConfigs.RECONFIGURABLE_CONFIGS
 */
const PER_LISTENER: ReadonlySet<string> = new Set([
  ...['ssl.keystore.type', 'ssl.keystore.location', 'ssl.keystore.password', 'ssl.key.password'],
  ...['ssl.truststore.type', 'ssl.truststore.location', 'ssl.truststore.password'],
  ...['ssl.keystore.certificate.chain', 'ssl.keystore.key', 'ssl.truststore.certificates'],
])
/**
 * The settings that can be set for the whole cluster even with a listener's prefix.
 *
 * Kafka: DynamicBrokerConfig.ClusterLevelListenerConfigs
 */
const CLUSTER_LEVEL_LISTENER_SETTINGS: ReadonlySet<string> = new Set([
  ...['max.connections', 'max.connection.creation.rate', 'num.network.threads'],
])
const LISTENER_PREFIX = /^listener\.name\.[^.]*\.(.*)$/s

/**
 * Looks up a setting whose name may have the prefix `listener.name.NAME.`. A prefixed setting is
 * described as `fixed`. Returns undefined if Kafka has no such setting.
 */
export function kafkaSetting(
  settings: KafkaBrokerSettings,
  name: string,
): KafkaBrokerSetting | undefined {
  const exact = settings.get(name)
  const base = exact ?? settings.get(baseName(name))
  return exact ?? (base && { ...base, updateMode: 'fixed' })
}

/**
 * The replication throttles. They are not in the table, because they can be set only on a running
 * broker.
 *
 * Kafka: server/config/QuotaConfig.java
 */
const THROTTLES: ReadonlySet<string> = new Set([
  'leader.replication.throttled.rate',
  'follower.replication.throttled.rate',
  'replica.alter.log.dirs.io.max.bytes.per.second',
])

/**
 * Returns whether a setting's value must be hidden. As in Kafka, that includes every setting whose
 * type is unknown.
 */
export function isSensitiveSetting(settings: KafkaBrokerSettings, name: string): boolean {
  return !THROTTLES.has(name) && (kafkaSetting(settings, name)?.type ?? 'PASSWORD') === 'PASSWORD'
}

/** Returns a setting's name without the prefix of a listener. */
export const baseName = (name: string): string => LISTENER_PREFIX.exec(name)?.[1] ?? name

/**
 * Returns Kafka's error message if some of these settings cannot be changed on a running broker, or
 * undefined if all can.
 * @param isFixed says whether kafkats cannot change a setting while it runs. It returns undefined
 * for a setting that kafkats does not use, and then Kafka's update mode decides.
 */
export function alterationFault(
  settings: KafkaBrokerSettings,
  names: Iterable<string>,
  isFixed: (name: string) => boolean | undefined,
): string | undefined {
  const all = [...names]
  const fixed = all.filter((name) => isFixed(name) ?? settings.get(name)?.updateMode === 'fixed')
  if (fixed.length > 0) return `Cannot update these configs dynamically: Set(${fixed.join(', ')})`
  const security = all.filter((name) => PER_LISTENER.has(name))
  if (security.length === 0) return undefined
  return `These security configs can be dynamically updated only per-listener using the listener prefix: HashSet(${security.join(', ')})`
}

/**
 * Returns Kafka's error message if some of these settings can be set only for one broker and not as
 * the cluster's default, or undefined if there is no such setting.
 */
export function perBrokerFault(
  settings: KafkaBrokerSettings,
  names: Iterable<string>,
): string | undefined {
  const perBroker = [...names].filter((name) => {
    const base = baseName(name)
    return base === name
      ? settings.get(name)?.updateMode === 'node'
      : !CLUSTER_LEVEL_LISTENER_SETTINGS.has(base)
  })
  return perBroker.length === 0
    ? undefined
    : `Cannot update these configs at default cluster level, broker id must be specified: Set(${perBroker.join(', ')})`
}
