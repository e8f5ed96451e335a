using Hyperspace.Actors.Models;
using Hyperspace.Contracts.Circles;
using Microsoft.Extensions.AI;

namespace Hyperspace.Actors.Learning.Reflectors;

/// <summary>
/// Uses a chat model to draw lessons from a run. For a failed run, the model is called up to <see cref="MaxRounds"/> times to check and refine its response
/// (ACE, arXiv:2510.04618). For any other run, the model is called once. Concurrent calls are limited, and each call has a timeout.
/// </summary>
internal sealed class ChatReflector : IRunReflector, IDisposable
{
    /// <summary>The maximum number of model calls for analyzing one run.</summary>
    public const int MaxRounds = 3;

    /// <summary>The default timeout for one model call.</summary>
    public static readonly TimeSpan RoundTimeout = TimeSpan.FromSeconds(60);

    private const int MaxConcurrentCalls = 2;
    private const int MaxOutputTokens = 1_024;

    private readonly IChatClient _model;
    private readonly TimeProvider _time;
    private readonly TimeSpan _timeout;
    private readonly SemaphoreSlim _concurrencyLimiter = new(MaxConcurrentCalls);

    /// <summary>Creates a reflector that takes ownership of the chat client.</summary>
    /// <param name="model">The chat client.</param>
    /// <param name="time">The time source for timeouts.</param>
    /// <param name="timeout">The timeout for one model call. The default is <see cref="RoundTimeout"/>.</param>
    public ChatReflector(IChatClient model, TimeProvider time, TimeSpan? timeout = null)
    {
        _model = model;
        _time = time;
        _timeout = timeout ?? RoundTimeout;
    }

    /// <inheritdoc/>
    /// <exception cref="ModelResponseException">The model's first response does not have the requested format.</exception>
    public async Task<Reflection> ReflectAsync(FinishedRun finished, CancellationToken cancellationToken)
    {
        await _concurrencyLimiter.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            return await RefineAsync(finished, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            _concurrencyLimiter.Release();
        }
    }

    public void Dispose()
    {
        _model.Dispose();
        _concurrencyLimiter.Dispose();
    }

    private async Task<Reflection> RefineAsync(FinishedRun finished, CancellationToken cancellationToken)
    {
        var messages = new List<ChatMessage> { new(ChatRole.System, ReflectionPrompt.Instructions), new(ChatRole.User, ReflectionPrompt.FormatRun(finished)) };
        Reflection? last = null;
        for (var round = 1; round <= (finished.Run.IsFailure ? MaxRounds : 1); round++)
        {
            string response;
            try
            {
                response = await GetResponseAsync(messages, finished.Run.Audience, cancellationToken).ConfigureAwait(false);
            }
            catch (Exception e) when (last is not null && !cancellationToken.IsCancellationRequested && e is not OutOfMemoryException)
            {
                return last; // Fall back to the previous round's result.
            }

            var reflection = ReflectionResponseParser.Parse(response, finished, out var reason);
            if (reflection is null)
            {
                return last ?? throw new ModelResponseException(reason);
            }

            if (last is not null && last.HasSameContent(reflection))
            {
                return last;
            }

            last = reflection;
            messages.Add(new ChatMessage(ChatRole.Assistant, response));
            messages.Add(new ChatMessage(ChatRole.User, ReflectionPrompt.RefineInstructions));
        }

        return last!;
    }

    private async Task<string> GetResponseAsync(List<ChatMessage> messages, Audience audience, CancellationToken cancellationToken)
    {
        using var timeoutSource = new CancellationTokenSource(_timeout, _time);
        using var linkedSource = CancellationTokenSource.CreateLinkedTokenSource(timeoutSource.Token, cancellationToken);
        var options = new AudienceChatOptions(audience)
        {
            Temperature = 0,
            MaxOutputTokens = MaxOutputTokens,
            ResponseFormat = ChatResponseFormat.Json,
        };
        return (await _model.GetResponseAsync(messages, options, linkedSource.Token).ConfigureAwait(false)).Text;
    }
}
