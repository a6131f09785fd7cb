/** The one condition for tests that need Linux or its tools: `/proc`, its locks, signals and file modes, bash, mkfifo or openssl. */
export const IS_LINUX = process.platform === 'linux'

/** The files that need Linux as a whole, and are left out elsewhere. A single test calls `needLinux` instead. */
export const LINUX_TESTS = [
  'benchmarks/*.test.ts',
  'cli/completion/bash.test.ts',
  'cli/completion/cache.test.ts',
  'kafka/client/connecting.test.ts',
  'kafka/client/trust.test.ts',
  'server/cluster-broker/security.test.ts',
  'commands/all/every-writer.test.ts',
  'commands/writers/failed-syncs.test.ts',
  'commands/all/examples.test.ts',
  'docs/blocks.test.ts',
  'docs/cluster.test.ts',
  'docs/mirror.test.ts',
  'docs/systemd.test.ts',
  'base/platform/http-routes.test.ts',
  'base/platform/lazy-packages.test.ts',
  'server/network/encrypted-stream.test.ts',
  'server/security/tls.test.ts',
  'storage/locks/lock-owner.test.ts',
  'storage/locks/posix-lock.test.ts',
  'storage/transfer/sendfile-thread.test.ts',
  'sources/objects/s3-settings.test.ts',
  'support/durability/watch.test.ts',
  'support/kafka/guard.test.ts',
  'support/kafka/network.test.ts',
].map((pattern) => `test/${pattern}`)
