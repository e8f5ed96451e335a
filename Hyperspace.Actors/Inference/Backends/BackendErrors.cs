using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Contracts.Inference;

namespace Hyperspace.Actors.Inference.Backends;

/// <summary>Converts a model server's faults to errors whose status and code have the same <see cref="FaultKind"/>.</summary>
internal static class BackendErrors
{
    // With the provider's 401, 402 or 429, a client would blame its own token, pay, or wait.
    private static readonly ModelError AccountRefused = new(
        502,
        "insufficient_quota",
        "The seller's account was refused by its provider. Choose another model, or ask the seller to check its key and its credit."
    );

    /// <summary>The error for a server that fails or cannot be reached, or whose connection or output broke.</summary>
    public static ModelError Broken { get; } =
        ModelError.Unavailable("The seller's model server failed or is unreachable, or its response was interrupted. Retry the request.");

    /// <summary>Returns the error for this peer's own request. It has the provider's reason, without the key and the address.</summary>
    public static ModelError From(ProviderFault fault, BackendAddress address)
    {
        var reason = fault.Parameter is { } name && !fault.Reason.Contains(name, StringComparison.Ordinal) ? $"{fault.Reason} ({name})" : fault.Reason;
        reason = Conceal(reason);
        ModelError error = fault switch
        {
            { Kind: FaultKind.Account } => AccountRefused with
            {
                Code = fault.Status switch
                {
                    401 => "invalid_api_key",
                    403 => ProviderFault.DeniedCode,
                    _ => AccountRefused.Code,
                },
                Message = $"The provider refused this peer's account: {reason}",
            },
            { Kind: FaultKind.Size } => new(400, ModelError.ContextLengthExceeded, reason),
            { Kind: FaultKind.Content } => new(400, "content_filter", reason),
            { Kind: FaultKind.Busy } => new(429, "rate_limited", reason) { RetryAfter = fault.RetryAfter },
            { Kind: FaultKind.Parameter, Status: 400 or 422 or 500 or 501 } => new(
                fault.Status == 422 ? 422 : 400,
                Conceal(fault.Code ?? "invalid_params"),
                reason
            ),
            { Kind: FaultKind.Parameter, Status: >= 400 } => new(404, "model_not_found", reason),
            _ => ModelError.Unavailable($"The model server failed: {reason}"),
        };

        // With any other status, providers name the organization, the project or the key.
        var concernsRequest = fault is { Status: 400 or 422, Kind: FaultKind.Parameter or FaultKind.Size or FaultKind.Content };
        return error with { IsConfidential = !concernsRequest };

        string Conceal(string text) => text.Replace(address.Url.Authority, "the backend", StringComparison.OrdinalIgnoreCase);
    }

    /// <summary>Returns the error that a buyer may see. A fixed sentence of the same kind replaces a confidential one.</summary>
    public static ModelError ForBuyer(ModelError error) =>
        ProviderFault.From(error).Kind switch
        {
            FaultKind.Account when error.Code == ProviderFault.DeniedCode => AccountRefused with { Code = error.Code },
            FaultKind.Account => AccountRefused,
            FaultKind.Outage => Broken,
            _ when !error.IsConfidential => error,
            FaultKind.Size => error with { Message = "The prompt is too long for the seller's model or account. Shorten it, or choose another model." },
            FaultKind.Content => error with { Message = "The content filter of the seller's provider refused the text. Change it, or choose another model." },
            FaultKind.Busy => error with { Message = "The seller's provider is overloaded, or has reached a rate limit. Retry later." },
            _ when error.Status == 404 => error with { Message = "The seller's provider does not serve this model. Choose another model." },
            _ => ModelError.Invalid("The seller's model server does not support this request. Choose another model."),
        };
}
