/** Normalizes server and connection errors for display. */
export interface Problem {
  code: string;
  message: string;
  /** The character offset of the error in the statement, if reported. */
  offset?: number;
}

interface DriverError {
  code?: string;
  message?: string;
  diagnosticRecord?: { _position?: { offset?: unknown } };
  cause?: unknown;
}

export function asProblem(error: unknown): Problem {
  const { code, message, diagnosticRecord } = (error ?? {}) as DriverError;
  const problem: Problem = { code: code ?? "", message: message ?? String(error) };
  const offset = diagnosticRecord?._position?.offset ?? offsetInText(problem.message);
  if (offset !== undefined) problem.offset = Number(offset);
  return problem;
}

function offsetInText(message: string): number | undefined {
  const found = /\(line \d+, column \d+ \(offset: (\d+)\)\)/.exec(message);
  return found ? Number(found[1]) : undefined;
}

/** Whether the error is a connection failure rather than a rejection. */
export function isUnreachable(problem: Problem): boolean {
  return problem.code === "ServiceUnavailable" || problem.code === "SessionExpired";
}
