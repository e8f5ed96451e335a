using System.Net;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Host.Endpoints.A2a;

namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>The exception that is thrown to return an Agent Protocol error to the client.</summary>
/// <param name="status">The HTTP status code.</param>
/// <param name="code">An error code from <see cref="ErrorCodes"/>.</param>
/// <param name="message">The error message, including the remedy.</param>
internal sealed class AgentProtocolException(HttpStatusCode status, string code, string message) : Exception(message)
{
    /// <summary>The HTTP status code.</summary>
    public HttpStatusCode Status => status;

    /// <summary>An error code from <see cref="ErrorCodes"/>.</summary>
    public string Code => code;

    /// <summary>Creates an error for an invalid request (HTTP 422).</summary>
    public static AgentProtocolException Invalid(string message) => new(HttpStatusCode.UnprocessableEntity, ErrorCodes.InvalidParams, message);

    /// <summary>Creates an error for a resource that does not exist (HTTP 404).</summary>
    public static AgentProtocolException NotFound(string message) => new(HttpStatusCode.NotFound, ErrorCodes.NotFound, message);

    /// <summary>Creates an error for a request that conflicts with the current state (HTTP 409).</summary>
    public static AgentProtocolException Conflict(string message) => new(HttpStatusCode.Conflict, ErrorCodes.Conflict, message);

    /// <summary>Converts an A2A or JSON-RPC error to an Agent Protocol error. Returns null for an unexpected exception.</summary>
    public static AgentProtocolException? From(Exception e) =>
        e switch
        {
            AgentProtocolException known => known,
            A2aException error when error.Error == A2aError.Internal => new(error.Error.Status, ErrorCodes.Internal, error.Message),
            A2aException error when error.Error == A2aError.TaskNotFound => NotFound(error.Message),
            A2aException error when error.Error == A2aError.TaskNotCancelable => Conflict(error.Message),
            A2aException error => Invalid(error.Message),
            JsonRpcException { StableCode: { } code } error => new(GetHttpStatus(code), code, error.Message),
            _ => null,
        };

    /// <summary>Returns the body of the error response.</summary>
    public JsonObject ToJson() => new() { ["code"] = code, ["message"] = Message };

    private static HttpStatusCode GetHttpStatus(string code) =>
        code switch
        {
            ErrorCodes.NotFound => HttpStatusCode.NotFound,
            ErrorCodes.Conflict => HttpStatusCode.Conflict,
            ErrorCodes.RateLimited => HttpStatusCode.TooManyRequests,
            ErrorCodes.InvalidParams or ErrorCodes.TooLarge => HttpStatusCode.UnprocessableEntity,
            _ => HttpStatusCode.InternalServerError,
        };
}
