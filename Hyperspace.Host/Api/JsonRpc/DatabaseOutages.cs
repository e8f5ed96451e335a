using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Host.Api.JsonRpc.Contract;

namespace Hyperspace.Host.Api.JsonRpc;

/// <summary>
/// Reports an unavailable database as an unavailable peer. In an error's data, <c>unavailable</c> makes the SDKs retry as after a lost connection, and
/// <c>unstarted</c> lets them repeat any request.
/// </summary>
internal static class DatabaseOutages
{
    public const string Message = "The peer's database is unavailable. Retry when it is back. 'hyperspace status' shows the reason.";

    private static readonly Refusal Interrupted = new(ErrorCodes.JournalFailed, Message) { Data = """{"unavailable":true}""" };
    private static readonly Refusal Unstarted = Interrupted with { Data = """{"unavailable":true,"unstarted":true}""" };

    /// <summary>Rejects a program's request that changes something, while the database is down. The owner's commands still run.</summary>
    /// <exception cref="JsonRpcException">The request must not start.</exception>
    public static void Admit(this DatabaseAvailability database, ApiMethod method)
    {
        var isForPrograms = (method.Declaration.Allow & (Allow.Agent | Allow.Provider | Allow.Remote)) != 0;
        if (database.IsDown && isForPrograms && !method.IsRepeatable)
        {
            throw JsonRpcException.FromRefusal(Unstarted);
        }
    }

    /// <summary>Rejects a request that only the leader may acknowledge, while another process may be the leader.</summary>
    /// <exception cref="JsonRpcException">The request must not start.</exception>
    public static void RequireLeadership(this DatabaseAvailability? database)
    {
        if (database is { MayBeReplaced: true })
        {
            throw JsonRpcException.FromRefusal(Unstarted);
        }
    }

    /// <summary>Returns whether an error is the result of an outage.</summary>
    public static async Task<bool> HasCausedAsync(this DatabaseAvailability? database, string? code) =>
        code switch
        {
            // A client treats these as final, but the new leader may have the item.
            ErrorCodes.NotFound or ErrorCodes.SessionNotFound or ErrorCodes.ToolNotFound => database is { MayBeReplaced: true },

            // An actor that waits for its journal times out, and one that has lost it stops.
            ErrorCodes.JournalFailed or ErrorCodes.Timeout or ErrorCodes.PeerUnreachable or ErrorCodes.Internal => database is not null
                && await database.ExplainsFailureAsync(),
            _ => false,
        };

    /// <summary>Returns the outage's error in place of one that it has caused.</summary>
    public static async Task<JsonRpcException> ExplainAsync(this DatabaseAvailability? database, JsonRpcException error) =>
        error.Details != Unstarted.Data && await database.HasCausedAsync(error.StableCode) ? JsonRpcException.FromRefusal(Interrupted) : error;
}
