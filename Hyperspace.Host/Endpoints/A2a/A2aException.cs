using System.Net;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;

namespace Hyperspace.Host.Endpoints.A2a;

/// <summary>An A2A error type, with its codes for the JSON-RPC and HTTP+JSON bindings (A2A 1.0 specification, sections 5.4, 9.5 and 11.6).</summary>
/// <param name="Code">The JSON-RPC error code.</param>
/// <param name="Status">The HTTP status code.</param>
/// <param name="Name">The google.rpc status name.</param>
/// <param name="Reason">The google.rpc.ErrorInfo reason that identifies the error.</param>
internal sealed record A2aError(int Code, HttpStatusCode Status, string Name, string Reason)
{
    public static readonly A2aError TaskNotFound = new(-32001, HttpStatusCode.NotFound, "NOT_FOUND", "TASK_NOT_FOUND");
    public static readonly A2aError TaskNotCancelable = new(-32002, HttpStatusCode.BadRequest, "FAILED_PRECONDITION", "TASK_NOT_CANCELABLE");
    public static readonly A2aError UnsupportedOperation = new(-32004, HttpStatusCode.BadRequest, "FAILED_PRECONDITION", "UNSUPPORTED_OPERATION");
    public static readonly A2aError ContentTypeNotSupported = new(-32005, HttpStatusCode.BadRequest, "INVALID_ARGUMENT", "CONTENT_TYPE_NOT_SUPPORTED");
    public static readonly A2aError VersionNotSupported = new(-32009, HttpStatusCode.BadRequest, "FAILED_PRECONDITION", "VERSION_NOT_SUPPORTED");
    public static readonly A2aError ParseError = new(-32700, HttpStatusCode.BadRequest, "INVALID_ARGUMENT", "PARSE_ERROR");
    public static readonly A2aError InvalidRequest = new(-32600, HttpStatusCode.BadRequest, "INVALID_ARGUMENT", "INVALID_REQUEST");
    public static readonly A2aError MethodNotFound = new(-32601, HttpStatusCode.NotFound, "UNIMPLEMENTED", "METHOD_NOT_FOUND");
    public static readonly A2aError InvalidParams = new(-32602, HttpStatusCode.BadRequest, "INVALID_ARGUMENT", "INVALID_PARAMS");
    public static readonly A2aError Internal = new(-32603, HttpStatusCode.InternalServerError, "INTERNAL", "INTERNAL_ERROR");
}

/// <summary>The exception that is thrown to return an A2A error to the client.</summary>
/// <param name="error">The A2A error type.</param>
/// <param name="message">The error message, including the remedy.</param>
internal sealed class A2aException(A2aError error, string message) : Exception(message)
{
    /// <summary>The A2A error type.</summary>
    public A2aError Error => error;

    /// <summary>Converts a peer refusal to the corresponding A2A error.</summary>
    public static A2aException FromRefusal(Refusal refusal) =>
        new(
            refusal.Code switch
            {
                ErrorCodes.NotFound => A2aError.TaskNotFound,
                ErrorCodes.OperationDenied => A2aError.UnsupportedOperation,
                ErrorCodes.InvalidParams or ErrorCodes.TooLarge or ErrorCodes.Conflict => A2aError.InvalidParams,
                _ => A2aError.Internal,
            },
            refusal.ToErrorText()
        );

    /// <summary>Returns the JSON-RPC error object.</summary>
    public JsonObject ToJsonRpc() =>
        new()
        {
            ["code"] = error.Code,
            ["message"] = Message,
            ["data"] = CreateDetails(),
        };

    /// <summary>Returns the body of the HTTP+JSON error response.</summary>
    public JsonObject ToStatus() =>
        new()
        {
            ["error"] = new JsonObject
            {
                ["code"] = (int)error.Status,
                ["status"] = error.Name,
                ["message"] = Message,
                ["details"] = CreateDetails(),
            },
        };

    private JsonArray CreateDetails() =>
        [
            new JsonObject
            {
                ["@type"] = "type.googleapis.com/google.rpc.ErrorInfo",
                ["reason"] = error.Reason,
                ["domain"] = "a2a-protocol.org",
            },
        ];
}
