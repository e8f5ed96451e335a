namespace Hyperspace.Host.Common;

/// <summary>A command failure that is reported to the user as a short message without a stack trace.</summary>
/// <param name="message">The message to print.</param>
/// <param name="code">The stable error code, or null if the failure has none.</param>
/// <param name="exitCode">The process exit code: 1 for a failure, 2 for a usage error.</param>
internal sealed class CommandException(string message, string? code = null, int exitCode = 1) : Exception(message)
{
    /// <summary>The code of a command that Ctrl-C has ended.</summary>
    public const string CanceledCode = "CANCELED";

    private const int UsageExitCode = 2;

    public string? Code { get; } = code;

    public int ExitCode { get; } = exitCode;

    /// <summary>The JSON-RPC error number, or null if the peer did not return this error.</summary>
    public int? JsonRpcCode { get; init; }

    /// <summary>Whether the peer is stopping or has lost its database, so that a request which is safe to repeat can succeed later.</summary>
    public bool IsUnavailable { get; init; }

    /// <summary>Creates the error for Ctrl-C. A command that can pay states in <paramref name="outcome"/> whether money moved.</summary>
    public static CommandException Canceled(string outcome) => new($"The command was canceled. {outcome}", CanceledCode);

    /// <summary>Creates a usage error for an invalid value on the command line or in the environment.</summary>
    public static CommandException Usage(string message) => new(message, "USAGE", UsageExitCode);
}
