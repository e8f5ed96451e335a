using System.Net;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Host.Endpoints.A2a;

namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>A call that is answered with an error of the Agent Protocol.</summary>
/// <param name="status">Of HTTP.</param>
/// <param name="code">Out of <see cref="ErrorCodes"/>.</param>
/// <param name="message">A sentence that says what to do.</param>
internal sealed class ProtocolException(HttpStatusCode status, string code, string message) : Exception(message)
{
    /// <summary>Of HTTP.</summary>
    public HttpStatusCode Status => status;

    /// <summary>Out of <see cref="ErrorCodes"/>.</summary>
    public string Code => code;

    /// <summary>What can't be meant.</summary>
    public static ProtocolException Invalid(string message) => new(HttpStatusCode.UnprocessableEntity, ErrorCodes.InvalidParams, message);

    /// <summary>What is not there.</summary>
    public static ProtocolException NotFound(string message) => new(HttpStatusCode.NotFound, ErrorCodes.NotFound, message);

    /// <summary>What can't be done now.</summary>
    public static ProtocolException Conflict(string message) => new(HttpStatusCode.Conflict, ErrorCodes.Conflict, message);

    /// <summary>What the rest of the peer refused, in the protocol's form; null for a defect.</summary>
    public static ProtocolException? Of(Exception e) =>
        e switch
        {
            ProtocolException known => known,
            A2aException refused when refused.Error == A2aError.Internal => new(refused.Error.Status, ErrorCodes.Internal, refused.Message),
            A2aException refused when refused.Error == A2aError.TaskNotFound => NotFound(refused.Message),
            A2aException refused when refused.Error == A2aError.TaskNotCancelable => Conflict(refused.Message),
            A2aException refused => Invalid(refused.Message),
            JsonRpcException { StableCode: { } code } refused => new(StatusOf(code), code, refused.Message),
            _ => null,
        };

    /// <summary>The body of the answer.</summary>
    public JsonObject ToJson() => new() { ["code"] = code, ["message"] = Message };

    private static HttpStatusCode StatusOf(string code) =>
        code switch
        {
            ErrorCodes.NotFound => HttpStatusCode.NotFound,
            ErrorCodes.Conflict => HttpStatusCode.Conflict,
            ErrorCodes.RateLimited => HttpStatusCode.TooManyRequests,
            ErrorCodes.InvalidParams or ErrorCodes.TooLarge => HttpStatusCode.UnprocessableEntity,
            _ => HttpStatusCode.InternalServerError,
        };
}
