using System.Text.Json.Nodes;
using Hyperspace.Contracts;

namespace Hyperspace.Host.Api.JsonRpc.Contract;

/// <summary>The exception that is thrown to return a JSON-RPC error object to the client.</summary>
/// <param name="code">The JSON-RPC error number.</param>
/// <param name="message">The error message, including the remedy.</param>
/// <param name="stableCode">An error code from <see cref="ErrorCodes"/>, returned as <c>data.code</c>.</param>
/// <param name="details">A JSON object whose properties are added to the error's <c>data</c>.</param>
internal sealed class JsonRpcException(int code, string message, string? stableCode = null, string? details = null) : Exception(message)
{
    public const int ParseError = -32700;
    public const int InvalidRequest = -32600;
    public const int MethodNotFound = -32601;
    public const int InvalidParams = -32602;
    public const int InternalError = -32603;

    // A code's number must never change, because clients can branch on either. Append new codes at the end.
    private static readonly string[] CodesInNumberOrder =
    [
        ErrorCodes.Internal,
        ErrorCodes.BudgetExceeded,
        ErrorCodes.PaymentRequired,
        ErrorCodes.ToolNotFound,
        ErrorCodes.SessionNotFound,
        ErrorCodes.SessionEnded,
        ErrorCodes.InvalidParams,
        ErrorCodes.InvalidAmount,
        ErrorCodes.Timeout,
        ErrorCodes.ToolFailed,
        ErrorCodes.PeerUnreachable,
        ErrorCodes.PaymentBadSignature,
        ErrorCodes.PaymentStaleVoucher,
        ErrorCodes.PaymentInsufficient,
        ErrorCodes.PaymentOverDeposit,
        ErrorCodes.ChannelNotFound,
        ErrorCodes.ChannelRefused,
        ErrorCodes.PaymentPending,
        ErrorCodes.AlreadyServed,
        ErrorCodes.Conflict,
        ErrorCodes.RateLimited,
        ErrorCodes.TooLarge,
        ErrorCodes.BadEnvelope,
        ErrorCodes.BridgeFailed,
        ErrorCodes.JournalFailed,
        ErrorCodes.OperationDenied,
        ErrorCodes.LoopDetected,
        ErrorCodes.NotFound,
        ErrorCodes.ChainNotConfigured,
        ErrorCodes.PayerOwes,
        ErrorCodes.BridgeStarting,
        ErrorCodes.PriceChanged,
        ErrorCodes.NotImplemented,
        ErrorCodes.DailyLimitExceeded,
        ErrorCodes.StrangerQuotaExceeded,
        ErrorCodes.LoginRequired,
        ErrorCodes.BackendLimited,
    ];

    public int Code { get; } = code;

    /// <inheritdoc cref="Refusal.Data"/>
    public string? Details { get; } = details;

    public string? StableCode { get; } = stableCode;

    public static IEnumerable<(int Number, string Code)> Table => CodesInNumberOrder.Select(code => (GetErrorNumber(code), code));

    public static JsonRpcException FromRefusal(Refusal refusal) => new(GetErrorNumber(refusal.Code), refusal.Message, refusal.Code, refusal.Data);

    public static JsonRpcException BadParams(string message) => FromRefusal(new Refusal(ErrorCodes.InvalidParams, message));

    public JsonObject ToJson()
    {
        var error = new JsonObject { ["code"] = Code, ["message"] = Message };
        if (StableCode is not null)
        {
            var data = Details is null ? [] : StrictJson.ParseNode(Details)!.AsObject();
            data.Insert(0, "code", StableCode);
            error["data"] = data;
        }

        return error;
    }

    /// <summary>
    /// Converts a string error code to a numeric JSON-RPC error code. Errors that the JSON-RPC specification defines always get their standard number. An
    /// unknown code gets the number for an internal error.
    /// </summary>
    private static int GetErrorNumber(string code) =>
        code switch
        {
            ErrorCodes.InvalidParams => InvalidParams,
            ErrorCodes.Internal => InternalError,
            _ => Array.IndexOf(CodesInNumberOrder, code) is >= 0 and var index ? -32000 - index : InternalError,
        };
}
