using Hyperspace.Actors.Models;
using Microsoft.Extensions.AI;

namespace Hyperspace.Actors.Learning.Reflectors;

/// <summary>
/// Reflects on a run by using a chat model. For a failed run, the model is called up to <see cref="MaxRounds"/> times to check and refine its response (ACE,
/// arXiv:2510.04618). For any other run, it is called once. Concurrent calls are limited, and each call has a timeout.
/// </summary>
internal sealed class ChatReflector : IRunReflector, IDisposable
{
    /// <summary>The maximum number of model calls for one reflection.</summary>
    public const int MaxRounds = 3;

    /// <summary>The default timeout for one model call.</summary>
    public static readonly TimeSpan RoundTimeout = TimeSpan.FromSeconds(60);

    private const int MaxConcurrent = 2;
    private const int MaxOutputTokens = 1_024;

    private readonly IChatClient _model;
    private readonly TimeProvider _time;
    private readonly TimeSpan _timeout;
    private readonly SemaphoreSlim _calls = new(MaxConcurrent);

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
    /// <exception cref="ModelAnswerException">The model's first response does not have the requested format.</exception>
    public async Task<Reflection> ReflectAsync(FinishedRun finished, CancellationToken cancellationToken)
    {
        await _calls.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            return await RefineAsync(finished, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            _calls.Release();
        }
    }

    public void Dispose()
    {
        _model.Dispose();
        _calls.Dispose();
    }

    private async Task<Reflection> RefineAsync(FinishedRun finished, CancellationToken cancellationToken)
    {
        var talk = new List<ChatMessage> { new(ChatRole.System, ReflectionPrompt.Instructions), new(ChatRole.User, ReflectionPrompt.Of(finished)) };
        Reflection? last = null;
        for (var round = 1; round <= (finished.Run.IsFailure ? MaxRounds : 1); round++)
        {
            string answer;
            try
            {
                answer = await AskAsync(talk, cancellationToken).ConfigureAwait(false);
            }
            catch (Exception e) when (last is not null && !cancellationToken.IsCancellationRequested && e is not OutOfMemoryException)
            {
                return last; // Fall back to the previous round's result.
            }

            var reflection = ReflectionAnswer.Read(answer, finished, out var reason);
            if (reflection is null)
            {
                return last ?? throw new ModelAnswerException(reason);
            }

            if (last is not null && last.IsSame(reflection))
            {
                return last;
            }

            last = reflection;
            talk.Add(new ChatMessage(ChatRole.Assistant, answer));
            talk.Add(new ChatMessage(ChatRole.User, ReflectionPrompt.Refine));
        }

        return last!;
    }

    private async Task<string> AskAsync(List<ChatMessage> talk, CancellationToken cancellationToken)
    {
        using var late = new CancellationTokenSource(_timeout, _time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(late.Token, cancellationToken);
        var options = new ChatOptions
        {
            Temperature = 0,
            MaxOutputTokens = MaxOutputTokens,
            ResponseFormat = ChatResponseFormat.Json,
        };
        return (await _model.GetResponseAsync(talk, options, either.Token).ConfigureAwait(false)).Text;
    }
}
