using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Actors.Runtime.Models.Chat;
using Hyperspace.Contracts;
using Microsoft.Extensions.AI;

namespace Hyperspace.Actors.Inference.Buying;

/// <summary>The model of one job, whose requests share a budget. This type is thread-safe.</summary>
public sealed class ChosenModel : IDisposable
{
    /// <summary>The message of a request that its session cannot pay.</summary>
    public const string BudgetError = "The session's budget does not cover the model's request.";

    private readonly SharedBudgetTransport _transport;
    private readonly ModelClient _client;

    internal ChosenModel(string name, Uri? url, ModelTransport transport, int atOnce, TimeProvider time)
    {
        Name = name;
        Url = url;
        _transport = new(transport, atOnce);
        _client = new(_transport, time);
    }

    /// <summary>The model's name.</summary>
    public string Name { get; }

    /// <summary>The base URL of the server's OpenAI-compatible API, or null for a model that a peer sells.</summary>
    public Uri? Url { get; }

    /// <summary>Returns whether a fault concerns only its prompt, so that other requests can succeed.</summary>
    public static bool ConcernsPrompt(ProviderFault fault) => fault.Kind is FaultKind.Size or FaultKind.Content;

    /// <summary>Returns the error that a fault gives to its work.</summary>
    public static Refusal ToRefusal(ProviderFault fault) =>
        fault.IsOwnBudget ? new(ErrorCodes.BudgetExceeded, BudgetError) : new(ErrorCodes.ToolFailed, fault.Describe());

    /// <inheritdoc cref="ModelClient.CompleteCheckedAsync"/>
    public Task<Completion> CompleteAsync(IReadOnlyList<ChatMessage> messages, ModelRequestOptions options, CancellationToken cancellationToken) =>
        _client.CompleteCheckedAsync(messages, options, cancellationToken);

    /// <summary>Lets running attempts finish. Any later one throws <see cref="OperationCanceledException"/>.</summary>
    public void Close() => _transport.IsClosed = true;

    /// <inheritdoc/>
    public void Dispose() => _client.Dispose();

    /// <summary>
    /// Runs as many attempts at once as the budget can reserve. Each reserves far more than it costs, so an attempt that finds no money gives up its slot and
    /// waits for another. Only a refusal in the last slot is final.
    /// </summary>
    private sealed class SharedBudgetTransport(ModelTransport inner, int atOnce) : ModelTransport
    {
        private readonly SemaphoreSlim _free = new(atOnce);
        private readonly Lock _gate = new();
        private volatile int _slots = atOnce;

        public bool IsClosed { get; set; }

        public override async Task<Completion> SendAsync(IEnumerable<ChatMessage> messages, ModelRequestOptions options, CancellationToken cancellationToken)
        {
            while (true)
            {
                await _free.WaitAsync(cancellationToken).ConfigureAwait(false);
                var isAlone = _slots == 1;
                var isRemoved = false;
                try
                {
                    var answer = IsClosed
                        ? throw new OperationCanceledException()
                        : await inner.SendAsync(messages, options, cancellationToken).ConfigureAwait(false);
                    if (isAlone || answer.Fault is not { IsOwnBudget: true })
                    {
                        return answer;
                    }

                    isRemoved = TryRemoveSlot();
                }
                finally
                {
                    if (!isRemoved)
                    {
                        _free.Release();
                    }
                }
            }
        }

        public override void Dispose()
        {
            inner.Dispose();
            base.Dispose();
        }

        private bool TryRemoveSlot()
        {
            lock (_gate)
            {
                var hasOther = _slots > 1;
                _slots -= hasOther ? 1 : 0;
                return hasOther;
            }
        }
    }
}
