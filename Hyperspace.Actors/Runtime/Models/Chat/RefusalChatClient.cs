using Microsoft.Extensions.AI;

namespace Hyperspace.Actors.Runtime.Models.Chat;

/// <summary>Repeats a request without the parameters that one model refuses, and remembers them. This type is thread-safe.</summary>
internal sealed class RefusalChatClient(IChatClient inner) : DelegatingChatClient(inner)
{
    private const string Effort = "effort";
    private const string Format = "format";

    private readonly OptionalParameters _optional = new();

    private volatile bool _needsCompletionLimit;
    private volatile int _highestLimit = int.MaxValue;

    public override async Task<ChatResponse> GetResponseAsync(
        IEnumerable<ChatMessage> messages,
        ChatOptions? options = null,
        CancellationToken cancellationToken = default
    )
    {
        var request = (ModelRequestOptions)options!;
        (string Name, string? Value)[] values = [(Effort, request.Effort), (Format, request.ResponseFormat is null ? null : "json")];
        var trial = _optional.Begin(model: "", values.Where(value => value.Value is not null).ToDictionary(value => value.Name, value => value.Value!));
        request.UsesCompletionLimit = _needsCompletionLimit;
        request.MaxOutputTokens = request.MaxOutputTokens > _highestLimit ? _highestLimit : request.MaxOutputTokens;
        var isLimitRefused = false;
        while (true)
        {
            request.Effort = trial.Omitted.Contains(Effort) ? null : request.Effort;
            request.ResponseFormat = trial.Omitted.Contains(Format) ? null : request.ResponseFormat;
            try
            {
                var response = await base.GetResponseAsync(messages, request, cancellationToken).ConfigureAwait(false);
                trial.Confirm();
                _needsCompletionLimit |= request.UsesCompletionLimit;
                _highestLimit = isLimitRefused ? request.MaxOutputTokens!.Value : _highestLimit;
                return response;
            }
            catch (ProviderException e) when (request is { UsesCompletionLimit: false, MaxOutputTokens: > 0 } && OutputLimits.NeedsOtherName(e.Fault))
            {
                request.UsesCompletionLimit = true;
            }
            catch (ProviderException e)
                when (request.MaxOutputTokens >= 2 * OutputLimits.MinTokens && (e.Fault.Kind == FaultKind.Size || OutputLimits.IsRefused(e.Fault)))
            {
                // Some servers count the limit against the context. That depends on the prompt, so it is not remembered.
                request.MaxOutputTokens /= 2;
                isLimitRefused = e.Fault.Kind != FaultKind.Size;
            }
            catch (ProviderException e) when (trial.TryOmit(e.Fault))
            {
                // The next attempt omits what the trial has found.
            }
        }
    }
}
