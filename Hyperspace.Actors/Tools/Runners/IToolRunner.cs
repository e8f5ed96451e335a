using System.Runtime.CompilerServices;
using System.Text.Json;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Runners;

/// <summary>Carries out the tools of one provider type. The token is cancelled at the deadline and when the caller goes away.</summary>
internal interface IToolRunner
{
    /// <summary>"builtin", "http" or "mcp".</summary>
    string Type { get; }

    /// <summary>The longest run of its tools, whatever their callers' deadlines.</summary>
    TimeSpan LongestRun => ToolLimits.RunTime;

    /// <summary>Is the configuration one that this runner can work with? Asked at registration; null when it is.</summary>
    Refusal? Accept(string configuration);

    /// <summary>A tool with that configuration is offered from now on: what its first caller would wait for may begin.</summary>
    void Offered(string configuration) { }

    /// <summary>The schema of a tool that is registered without one, if the runner knows it.</summary>
    string? SchemaOf(string configuration) => null;

    /// <summary>Can the tool run now? Asked before any money is taken; null when it can.</summary>
    ValueTask<Refusal?> PrepareAsync(ToolDefinition definition, string configuration, CancellationToken cancellationToken);

    /// <summary>The parameters with what a tool must know of its caller, if it must.</summary>
    /// <param name="parameters">JSON object.</param>
    /// <param name="caller">The peer that calls, proven by its connection; null: a client without one.</param>
    string WithCaller(string parameters, PeerId? caller) => parameters;

    /// <summary>Runs the tool with parameters that fit its schema. A failure is a value.</summary>
    /// <exception cref="OperationCanceledException">The token was cancelled.</exception>
    Task<ToolRun> RunAsync(ToolDefinition definition, string configuration, string parameters, CancellationToken cancellationToken);

    /// <summary>As above, by a runner that tells its tools of the call.</summary>
    /// <exception cref="OperationCanceledException">The token was cancelled.</exception>
    Task<ToolRun> RunAsync(ToolDefinition definition, string configuration, string parameters, PricedCall call, CancellationToken cancellationToken) =>
        RunAsync(definition, configuration, parameters, cancellationToken);

    /// <summary>
    /// Runs a tool that streams, token by token, no faster than they are taken. A failure is the last token's error. A runner
    /// that cannot stream gives its whole result as one token.
    /// </summary>
    /// <exception cref="OperationCanceledException">The token was cancelled.</exception>
    async IAsyncEnumerable<ToolToken> StreamAsync(
        ToolDefinition definition,
        string configuration,
        string parameters,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        var run = await RunAsync(definition, configuration, parameters, cancellationToken).ConfigureAwait(false);
        yield return new ToolToken(run.Content, run.Ok ? null : run.Error);
    }

    /// <summary>As above, by a runner that tells its tools of the call.</summary>
    /// <exception cref="OperationCanceledException">The token was cancelled.</exception>
    IAsyncEnumerable<ToolToken> StreamAsync(
        ToolDefinition definition,
        string configuration,
        string parameters,
        PricedCall call,
        CancellationToken cancellationToken
    ) => StreamAsync(definition, configuration, parameters, cancellationToken);
}

/// <summary>A piece of a streamed result: what one token's price is charged for.</summary>
/// <param name="Text">What the tool said; nothing is charged for an error.</param>
/// <param name="Error">A code and a sentence when the tool failed here; it is the last one.</param>
internal sealed record ToolToken(string Text, string? Error = null);

/// <summary>The runners by type.</summary>
internal sealed class ToolRunners(IEnumerable<IToolRunner> runners)
{
    private readonly Dictionary<string, IToolRunner> _runners = runners.ToDictionary(r => r.Type, StringComparer.Ordinal);

    /// <summary>Could a tool be registered with that provider? Null when it could.</summary>
    public Refusal? Accept(ToolProvider provider)
    {
        if (!_runners.TryGetValue(provider.Type, out var runner))
        {
            return new Refusal(
                ErrorCodes.InvalidParams,
                $"A provider's type is one of {string.Join(", ", _runners.Keys.Order(StringComparer.Ordinal))}, not '{provider.Type}'."
            );
        }

        try
        {
            return runner.Accept(provider.Configuration);
        }
        catch (JsonException e)
        {
            return new Refusal(ErrorCodes.InvalidParams, $"The provider's configuration is not what '{provider.Type}' takes: {e.Message}");
        }
    }

    /// <summary>The schema of a tool that is registered without one, if its runner knows it; the provider was accepted before.</summary>
    public string? SchemaOf(ToolProvider provider) => For(provider).SchemaOf(provider.Configuration);

    /// <summary>The runner of a registered tool.</summary>
    public IToolRunner For(ToolProvider provider) => _runners[provider.Type];
}
