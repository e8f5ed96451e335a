using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Inference.Selling;

/// <summary>Runs HTTP buyers' requests on this peer's backends, within the strangers' share of each backend's slots. It handles no payments.</summary>
internal interface IModelHost
{
    /// <summary>The models that this peer sells, for all audiences.</summary>
    IEnumerable<SoldModel> Models { get; }

    /// <summary>Returns the model with a name, or null. The caller must check the model's audience.</summary>
    SoldModel? Find(string name);

    /// <summary>
    /// Waits for a free slot, and streams output events and one final event. A full queue fails with status 429. The backend receives the limit of
    /// <see cref="ModelOffer.GetMaxTokens"/>, and the reported usage never exceeds that limit or <see cref="ChatRequest.MaxInputTokens"/>.
    /// </summary>
    /// <exception cref="OperationCanceledException">The token was canceled.</exception>
    IAsyncEnumerable<ChatEvent> ChatAsync(SoldModel model, ChatRequest request, CancellationToken cancellationToken);

    /// <summary>Logs a request that was served for a buyer, and reports it to the activity feed.</summary>
    void ReportServed(ModelOffer model, string request, PayerId? buyer, Amount earned, TimeSpan duration, string? error, TokenUsage tokens);
}
