using Hyperspace.Actors.Inference.Common;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Contracts.Inference;

namespace Hyperspace.Actors.Inference.Hosting;

/// <summary>Runs requests on this peer's backends, and shares each backend's slots fairly between buyers. It handles no payments.</summary>
internal interface IModelHost : IModelSlots
{
    /// <summary>The models that this peer sells, for all audiences.</summary>
    IEnumerable<SoldModel> Models { get; }

    /// <summary>Returns the model with a name, or null. The caller must check the model's audience.</summary>
    SoldModel? Find(string name);

    /// <summary>
    /// Streams output events and one final event. The caller holds a slot. The backend receives the limit of
    /// <see cref="ModelOffer.GetMaxTokens"/>, and the reported usage never exceeds that limit or <see cref="ChatRequest.MaxInputTokens"/>.
    /// </summary>
    /// <exception cref="OperationCanceledException">The token was canceled.</exception>
    /// <remarks><paramref name="buyer"/> is null for this peer's own requests.</remarks>
    IAsyncEnumerable<ChatEvent> RunAsync(SoldModel model, ModelJob job, string? buyer, CancellationToken cancellationToken);
}
