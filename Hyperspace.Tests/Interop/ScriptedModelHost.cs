using System.Globalization;
using System.Runtime.CompilerServices;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Inference.Common;
using Hyperspace.Actors.Inference.Hosting;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Inference;

namespace Hyperspace.Tests.Interop;

/// <summary>
/// Adds models that fail on request to a peer's real ones. The first message is <c>COUNT END</c>: the number of tokens, followed by <c>stop</c>, <c>hang</c>
/// or the status of an error. Like Ollama, the models count the prompt only at the end.
/// </summary>
internal sealed class ScriptedModelHost(IModelHost real) : IModelHost
{
    /// <summary>The price of each output token, in micro-USDC.</summary>
    public const ulong PerToken = 10;

    /// <summary>The cost of a complete response's prompt: 12 tokens at 2 micro-USDC, and 8 cached tokens at 1.</summary>
    public const ulong PromptCost = 32;

    private static readonly ModelOffer Offer = new("scripted", new ModelPrice(2_000_000, 1_000_000, PerToken * 1_000_000), ModelFeatures.Chat, 0);

    private static readonly SoldModel[] Scripted =
    [
        .. new[]
        {
            Offer,
            Offer with
            {
                Name = "team",
                Audience = Audience.ForCircle(new string('a', 64)),
            },
            Offer with
            {
                Name = "free",
                Price = default,
            },
        }.Select(offer => new SoldModel(offer, new BackendAddress(new Uri("http://127.0.0.1:9"), BackendKind.Ollama, null), 64)),
    ];

    private int _started;
    private int _hanging;

    public int Started => _started;

    public int Hanging => _hanging;

    public IEnumerable<SoldModel> Models => Scripted.Concat(real.Models);

    public SlotPool GetSlots(SoldModel model) => real.GetSlots(model);

    public SoldModel? Find(string name) => Models.FirstOrDefault(model => model.Offer.Name == name);

    public IAsyncEnumerable<ChatEvent> RunAsync(SoldModel model, ModelJob job, string? buyer, CancellationToken cancellationToken) =>
        Scripted.Contains(model) ? RunAsync(((ChatJob)job).Request, cancellationToken) : real.RunAsync(model, job, buyer, cancellationToken);

    private async IAsyncEnumerable<ChatEvent> RunAsync(ChatRequest request, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var script = ((string)JsonNode.Parse(request.Body.Span)!["messages"]![0]!["content"]!).Split(' ');
        var count = Math.Min(int.Parse(script[0], CultureInfo.InvariantCulture), request.MaxTokens!.Value);
        Interlocked.Increment(ref _started);
        for (var n = 1; n <= count; n++)
        {
            yield return new ChatEvent.Text("x") { UsageSoFar = new TokenUsage(0, 0, n) };
        }

        if (script[1] == "hang")
        {
            Interlocked.Increment(ref _hanging);
            cancellationToken.Register(() => Interlocked.Decrement(ref _hanging));
            await Task.Delay(Timeout.Infinite, cancellationToken);
        }

        TimeSpan? wait = script[1] == "429" ? TimeSpan.FromSeconds(7) : null;
        yield return script[1] == "stop"
            ? new ChatEvent.Finished("stop", new TokenUsage(20, 8, count))
            : new ChatEvent.Failed(
                new ModelError(int.Parse(script[1], CultureInfo.InvariantCulture), "scripted", "The backend's reason.") { RetryAfter = wait }
            );
    }
}
