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
