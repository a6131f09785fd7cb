/** Command lines over one partition directory that change nothing. @param dir the directory @param other an intact one */
export function lookingLines(dir: string, other: string): readonly (readonly string[])[] {
  return [
    ['read', dir],
    ['read', dir, '--format', 'ndjson', '--skip-damaged', '--control'],
    ['read', dir, '--isolation', 'read_committed', '--last', '5'],
    ['read', dir, '--timestamp', '2026-01-01T00:00:00Z'],
    ['dump', dir, '--skip-damaged'],
    ['dump', dir, '--format', 'kafka', '--deep-iteration', '--print-data-log'],
    ['dump-index', dir, '--check'],
    ['verify', dir],
    ['verify', dir, '--deep'],
    ['segments', dir],
    ['stats', dir],
    ['offsets', dir, '--timestamp', '2026-01-01T00:00:00Z'],
    ['epochs', dir],
    ['producers', dir],
    ['transactions', dir],
    ['diff', dir, other],
    ['export', dir, '--format', 'csv'],
    ['stream', dir, '--to', '-'],
    ['recover', dir, '--dry-run'],
    ['recover', dir, '--salvage', 'salvaged', '--dry-run'],
    ['reindex', dir, '--dry-run'],
    ['truncate', dir, '--to-offset', '2', '--dry-run'],
    ['erase', dir, '--offset', '2', '--dry-run'],
    ['retain', dir, '--config', 'retention.ms=1000', '--dry-run'],
    ['compact', dir, '--config', 'cleanup.policy=compact', '--dry-run'],
  ]
}

/** Command lines over a whole log directory that change nothing. */
export function lookingLogDirLines(logDir: string): readonly (readonly string[])[] {
  return [
    ['verify', logDir],
    ['info', logDir],
    ['segments', logDir],
    ['stats', logDir],
    ['offsets', logDir],
    ['epochs', logDir],
    ['producers', logDir],
    ['transactions', logDir],
    ['topics', logDir],
    ['groups', logDir],
    ['read', logDir, '--merge', 'time'],
    ['export', logDir, '--format', 'csv'],
    ['recover', logDir, '--dry-run'],
    ['reindex', logDir, '--dry-run'],
  ]
}
