import { InvalidArgumentError, PartitionLockedError, StorageIoError } from '../base/errors.ts'
import {
  errorCodeOf,
  isSystemError,
  messageOf,
  systemErrorReason,
} from '../base/platform/system-errors.ts'
import { formatHostPort, type HostPort } from '../base/text/host-port.ts'
import { BrokerMayRunError, WriterMayRunError } from '../base/lock-errors.ts'

const LISTEN_CALLS = ['listen', 'bind', 'getaddrinfo']

/**
 * Turns the error of a broker that did not start into the error to report. An unusable certificate,
 * a log directory that another broker has locked, and an address that cannot be bound each get a
 * hint. Any other error is returned as it is.
 * @param flag the flag or config that names the address, for the hint
 */
export function startError(error: unknown, address: HostPort, flag = '--listen'): unknown {
  if (/^ERR_(OSSL|TLS|SSL)_/.test(errorCodeOf(error) ?? '')) {
    const reason = messageOf(error)
    return new InvalidArgumentError(`the certificate and its key cannot be used: ${reason}`, {
      hint: 'give the certificate to --tls-cert and its key to --tls-key, both as PEM',
    })
  }
  // A lock that a crashed process may have left keeps its advice to remove the file.
  if (error instanceof PartitionLockedError && !(error instanceof WriterMayRunError)) {
    const mayBeDead = error instanceof BrokerMayRunError
    return new PartitionLockedError(error.message, {
      file: error.file,
      hint: mayBeDead
        ? 'stop that broker; if it has crashed, remove the file'
        : 'stop the other broker first, or serve the directory with --read-only on another port',
      cause: error,
    })
  }
  if (!isSystemError(error) || !LISTEN_CALLS.includes(error.syscall ?? '')) return error
  const addressText = formatHostPort(address)
  return new StorageIoError(`cannot listen on ${addressText}: ${systemErrorReason(error)}`, {
    kafkaError: undefined,
    hint: `give another address with ${flag}; port 0 takes a free one`,
    cause: error,
  })
}
