/** Strips leading comments and whitespace from a statement. */
function stripLeadingComments(sql: string): string {
  return sql.replace(/^(?:\s+|--.*\n|\/\*[\s\S]*?\*\/)+/, '');
}

/** Whether the statement copies data from the client to a table. */
export function isCopyFromStdin(sql: string): boolean {
  return /^copy\b[\s\S]*\bfrom\s+stdin\b/i.test(stripLeadingComments(sql));
}

/** Whether the SQL has an `INSERT`, `UPDATE`, `DELETE` or `MERGE`, also as a part of `WITH`. */
export function isWriteStatement(sql: string): boolean {
  return /(?:^|[;()])\s*(?:insert|update|delete|merge)\s/i.test(stripLeadingComments(sql));
}

/** The names of the custom settings, such as `app.tenant`, that the SQL sets with `SET`. */
export function customSettingsIn(sql: string): readonly string[] {
  return [...sql.replaceAll('"', '').matchAll(/\bset\s+(?:session\s+)?(\w+(?:\.\w+)+)/gi)].map(([, name = '']) => name);
}

/** Applies any `listen` and `unlisten` commands in the SQL to a session's channel set. */
export function applyListens(sql: string, channels: Set<string>): void {
  for (const [, unlistenPrefix, name = ''] of sql.matchAll(/\b(un)?listen\s+("(?:[^"]|"")+"|[\w$]+|\*)/gi)) {
    const channel = name.startsWith('"') ? name.slice(1, -1).replaceAll('""', '"') : name.toLowerCase();
    if (unlistenPrefix === undefined) channels.add(channel);
    else if (channel === '*') channels.clear();
    else channels.delete(channel);
  }
}

export function quoteLiteral(text: string): string {
  return `'${text.replaceAll("'", "''")}'`;
}
