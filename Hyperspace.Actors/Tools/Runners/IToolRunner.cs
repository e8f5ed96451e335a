using System.Runtime.CompilerServices;
using System.Text.Json;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Runners;

/// <summary>
/// Runs the tools of one provider type, such as "http" or "mcp". A run is canceled through its cancellation token when the deadline passes or the caller
/// disconnects.
/// </summary>
internal interface IToolRunner
{
    /// <summary>The provider type, such as "builtin", "http" or "mcp".</summary>
    string Type { get; }

    /// <summary>The maximum run duration of this runner's tools in a direct call, regardless of the caller's deadline.</summary>
    TimeSpan MaxRunDuration => ToolLimits.MaxRunDuration;

    /// <summary>Whether the runner reads files from the store, and returns only references to files that its tool has sent or received.</summary>
    bool UsesFileStore => false;

    /// <summary>Whether the runner sends the contents of files beside its parameters, from <see cref="PricedCall.Files"/>.</summary>
    bool AttachesFiles => false;

    /// <summary>Validates a provider configuration at registration. Returns a refusal, or null if the configuration is valid.</summary>
    Refusal? Validate(string configuration);

    /// <summary>Called when a tool with this configuration is offered, so that the runner can warm up before the first call.</summary>
    void OnOffered(string configuration) { }

    /// <summary>Returns the input schema for a tool that is registered without one, or null if the runner has no default.</summary>
    string? GetDefaultSchema(string configuration) => null;

    /// <summary>Checks that a tool can run now for a caller (a peer ID or a payer's address). Returns a refusal, or null if the tool is ready.</summary>
    ValueTask<Refusal?> PrepareAsync(ToolDefinition definition, string configuration, string? caller, CancellationToken cancellationToken) => default;

    /// <summary>Returns the state of a tool's backend, without running the tool.</summary>
    /// <exception cref="HttpRequestException">The backend is unreachable.</exception>
    async Task<BackendStatus> ProbeAsync(ToolDefinition definition, string configuration, CancellationToken cancellationToken) =>
        await PrepareAsync(definition, configuration, caller: null, cancellationToken).ConfigureAwait(false) is null ? BackendStatus.Up : BackendStatus.Down;

    /// <summary>Ends the backend's task that asked a question, because its caller will not answer. Best effort.</summary>
    Task DismissAsync(string configuration, string questionId) => Task.CompletedTask;

    /// <summary>Adds the caller's identity to the parameters if the tool needs it.</summary>
    /// <param name="parameters">The parameters as a JSON object.</param>
    /// <param name="caller">The calling peer, authenticated by its connection, or null if the client is not a peer.</param>
    string WithCaller(string parameters, PeerId? caller) => parameters;

    /// <summary>
    /// Runs a tool and, if the runner supports it, informs the tool of the caller's identity and the price. Failures are returned, not thrown.
    /// </summary>
    /// <exception cref="OperationCanceledException">The token was canceled.</exception>
    Task<ToolRunResult> RunAsync(ToolDefinition definition, string configuration, string parameters, PricedCall? call, CancellationToken cancellationToken);

    /// <summary>
    /// Runs a streaming tool and yields its output tokens as the consumer requests them. If the tool fails, the last token contains the error. A runner that
    /// cannot stream yields the whole result as one token.
    /// </summary>
    /// <exception cref="OperationCanceledException">The token was canceled.</exception>
    async IAsyncEnumerable<ToolToken> StreamAsync(
        ToolDefinition definition,
        string configuration,
        string parameters,
        PricedCall? call,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        var run = await RunAsync(definition, configuration, parameters, call, cancellationToken).ConfigureAwait(false);
        yield return new ToolToken(run.Content, run.Ok ? null : run.Error);
    }
}

/// <summary>One chunk of a streamed result, which is charged as one token.</summary>
/// <param name="Text">The tool's output. A token with an error is not charged.</param>
/// <param name="Error">The error code and message if the tool failed, or null otherwise. A token with an error ends the stream.</param>
internal sealed record ToolToken(string Text, string? Error = null)
{
    /// <inheritdoc cref="ToolRunResult.Backend"/>
    public BackendStatus Backend { get; init; }

    /// <summary>The result of a stream that its server's rate limit kept from starting, or null.</summary>
    public ToolRunResult? Unrun { get; init; }
}

/// <summary>The tool runners, keyed by provider type.</summary>
internal sealed class ToolRunners(IEnumerable<IToolRunner> runners)
{
    private readonly Dictionary<string, IToolRunner> _runners = runners.ToDictionary(r => r.Type, StringComparer.Ordinal);

    /// <summary>
    /// Validates the type and configuration that specify how to run a tool. Returns a refusal, or null if a tool can be registered with these settings.
    /// </summary>
    public Refusal? Validate(ToolProvider provider)
    {
        if (!_runners.TryGetValue(provider.Type, out var runner))
        {
            return new Refusal(
                ErrorCodes.InvalidParams,
                $"Invalid provider type '{provider.Type}': expected one of {string.Join(", ", _runners.Keys.Order(StringComparer.Ordinal))}."
            );
        }

        try
        {
            return runner.Validate(provider.Configuration);
        }
        catch (JsonException e)
        {
            return new Refusal(ErrorCodes.InvalidParams, $"Invalid configuration for provider type '{provider.Type}': {e.Message}");
        }
    }

    /// <summary>
    /// Returns the input schema for a tool that is registered without one, or null if its runner has no default. The provider must already be validated.
    /// </summary>
    public string? GetDefaultSchema(ToolProvider provider) => GetRunner(provider).GetDefaultSchema(provider.Configuration);

    /// <summary>Returns the runner for a registered tool's provider.</summary>
    public IToolRunner GetRunner(ToolProvider provider) => _runners[provider.Type];
}
