namespace Hyperspace.Contracts.Inference;

/// <summary>The failure of a model request.</summary>
/// <param name="Status">The HTTP status for the client, such as 400, 402, 404, 429, 502 or 503.</param>
/// <param name="Code">A stable code: the backend's own, such as <c>context_length_exceeded</c>, or one of <see cref="ErrorCodes"/> in lower case.</param>
/// <param name="Message">The reason and the remedy. It never contains the backend's URL or key.</param>
public sealed record ModelError(int Status, string Code, string Message)
{
    /// <inheritdoc cref="Refusal.Message"/>
    public string Message
    {
        get;
        init => field = TerminalText.Escape(value);
    } = TerminalText.Escape(Message);

    /// <summary>The time for which a busy provider asks the client to wait, or null.</summary>
    public TimeSpan? RetryAfter { get; init; }

    /// <summary>Whether the code and the message can describe this peer's account at its provider, so that no buyer may see them.</summary>
    public bool IsConfidential { get; init; }

    /// <summary>The code of a prompt that does not fit the model's context. OpenAI clients compact their history when they receive it.</summary>
    public const string ContextLengthExceeded = "context_length_exceeded";

    /// <summary>Returns the error for a request that is invalid for every seller.</summary>
    public static ModelError Invalid(string message) => new(400, "invalid_params", message);

    /// <summary>Returns the error for a backend or seller that failed or is unreachable.</summary>
    public static ModelError Unavailable(string message) => new(502, "tool_failed", message);

    /// <summary>Converts a refusal to an error with the matching HTTP status.</summary>
    public static ModelError From(Refusal refusal) =>
        new(
            refusal.Code switch
            {
                ErrorCodes.InvalidParams or ErrorCodes.InvalidAmount or ErrorCodes.SessionEnded or ErrorCodes.LoopDetected => 400,
                ErrorCodes.BudgetExceeded
                or ErrorCodes.DailyLimitExceeded
                or ErrorCodes.StrangerQuotaExceeded
                or ErrorCodes.PaymentRequired
                or ErrorCodes.PaymentInsufficient
                or ErrorCodes.PaymentOverDeposit
                or ErrorCodes.PayerOwes
                or ErrorCodes.PriceChanged => 402,
                ErrorCodes.OperationDenied => 403,
                ErrorCodes.NotFound or ErrorCodes.ToolNotFound or ErrorCodes.SessionNotFound => 404,
                ErrorCodes.TooLarge => 413,
                ErrorCodes.RateLimited => 429,
                ErrorCodes.Internal or ErrorCodes.JournalFailed => 500,
                ErrorCodes.Timeout => 504,
                _ => 502,
            },
            refusal.Code.ToLowerInvariant(),
            refusal.Message
        );
}
