import { describe, test } from 'vitest'

/** The one condition for tests that need Linux or its tools, such as `/proc`, sendfile, signals, bash, mkfifo or openssl. */
export const IS_LINUX = process.platform === 'linux'

export const linuxTest = test.runIf(IS_LINUX)
export const linuxDescribe = describe.runIf(IS_LINUX)
