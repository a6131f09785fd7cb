/**
 * Runs Kerberos' library in a child process. The package `kerberos` takes the keytab and the ticket
 * cache only from the environment. In our own process, two logins would have to share these
 * variables, a worker thread could not set them, and a silent KDC would block Node's thread pool.
 */
import { type ChildProcess, fork } from 'node:child_process'
import { unlessAborted } from '../../../base/concurrency/unless-aborted.ts'
import { isWindows } from '../../../base/platform/system.ts'
import { clearTimeout, setTimeout } from '../../../base/platform/timers.ts'
import { workerFiles } from '../../../base/platform/worker-entry.ts'

export interface GssapiRequest {
  /** The number of the login, which is the same in all of its requests. */
  readonly id: number
  readonly service: string
  readonly principal: string | undefined
  /** The broker's last message in base64, which is empty at first. */
  readonly challenge: string
}

export type GssapiAnswer = { readonly id: number } & (
  | { readonly message: string; readonly isLast: boolean }
  | { readonly problem: string }
)

/** How long the process outlives its last login, so that the next connections share its tickets. */
const IDLE_MS = 2000

/** A child process that starts on demand, and ends when no login has needed it for a while. */
export class GssapiProcess {
  readonly #packagePath: string
  readonly #env: NodeJS.ProcessEnv
  readonly #waiting = new Map<number, (answer: GssapiAnswer) => void>()
  #child: ChildProcess | undefined
  #idle: NodeJS.Timeout | undefined
  #loginCount = 0
  #lastId = 0

  /** @param env the variables that the process gets in addition to ours */
  constructor(packagePath: string, env: NodeJS.ProcessEnv) {
    this.#packagePath = packagePath
    this.#env = env
  }

  /** Begins a login, which keeps the process running until it is disposed of. */
  begin(
    service: string,
    principal: string | undefined,
    signal: AbortSignal,
  ): Disposable & { next(challenge: string): Promise<GssapiAnswer> } {
    const id = ++this.#lastId
    this.#loginCount++
    clearTimeout(this.#idle)
    return {
      next: async (challenge) =>
        (await unlessAborted(this.#ask({ id, service, principal, challenge }), signal)) ??
        Promise.reject(signal.reason as Error),
      [Symbol.dispose]: () => {
        if (--this.#loginCount > 0) return
        this.#child?.unref()
        this.#child?.channel?.unref()
        this.#idle = setTimeout(() => this.#end('it was idle'), IDLE_MS).unref()
      },
    }
  }

  #ask(request: GssapiRequest): Promise<GssapiAnswer> {
    return new Promise((resolve) => {
      const child = (this.#child ??= this.#start())
      this.#waiting.set(request.id, resolve)
      child.ref()
      if (child.connected) child.send(request)
    })
  }

  #start(): ChildProcess {
    const child = fork(workerFiles.locate('gssapi'), [this.#packagePath], {
      // With one thread, the logins take turns, and only the first asks the KDC for the initial ticket.
      env: { ...process.env, ...this.#env, UV_THREADPOOL_SIZE: '1' },
      execArgv: [],
      // A terminal's Ctrl-C must not reach the process, because a command may still have work to finish.
      detached: !isWindows(),
      stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
    })
    const end = (reason: string): void => {
      if (this.#child === child) this.#end(reason)
    }
    child.on('error', (error) => end(error.message))
    child.on('exit', (status, signal) => end(signal ?? `status ${status}`))
    child.on('message', (answer: GssapiAnswer) => {
      this.#waiting.get(answer.id)?.(answer)
      this.#waiting.delete(answer.id)
    })
    return child
  }

  #end(reason: string): void {
    if (this.#child?.connected === true) this.#child.disconnect()
    this.#child = undefined
    for (const [id, resolve] of this.#waiting)
      resolve({ id, problem: `its process has ended (${reason})` })
    this.#waiting.clear()
  }
}
