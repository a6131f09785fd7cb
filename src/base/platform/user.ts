/**
 * Finds the current user's home directory and shell. In a container there may be no account, no
 * HOME and no SHELL.
 */
import { homedir, type UserInfo, userInfo } from 'node:os'
import { win32 } from 'node:path'
import { isWindows } from './system.ts'

function findAccount(): UserInfo<string> | undefined {
  try {
    return userInfo()
  } catch {
    return undefined
  }
}

export function findHomeDirectory(): string | undefined {
  try {
    return homedir() || findAccount()?.homedir
  } catch {
    return undefined
  }
}

/** The name of the user's shell, such as `bash`, `powershell` or `cmd`. No process is started to find it, so it is a guess. */
export function userShell(): string {
  const path = process.env['SHELL'] || (isWindows() ? windowsShell() : findAccount()?.shell) || 'sh'
  // `win32.basename` accepts both kinds of slash, so it serves on every system.
  const name = win32.basename(path.toLowerCase(), '.exe')
  return name === 'pwsh' ? 'powershell' : name
}

/**
 * Guesses the shell on Windows. Git Bash sets MSYSTEM. PowerShell adds the user's own module
 * directory to the two that Windows puts into PSModulePath for every process.
 */
function windowsShell(): string {
  const { MSYSTEM, PSModulePath = '' } = process.env
  if (MSYSTEM !== undefined) return 'bash'
  const hasOwnModules = PSModulePath.split(';').some(
    (dir) => /\\(Windows)?PowerShell\\Modules\\?$/i.test(dir) && !/\\Program Files/i.test(dir),
  )
  return hasOwnModules ? 'powershell' : 'cmd'
}

/** Whether the user's shell lacks the syntax and the tools of Unix. */
export function hasWindowsShell(): boolean {
  return isWindows() && ['cmd', 'powershell'].includes(userShell())
}
