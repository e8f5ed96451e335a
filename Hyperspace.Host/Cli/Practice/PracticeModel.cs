using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Actors.Runtime.Models.Chat;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;
using Microsoft.Extensions.AI;

namespace Hyperspace.Host.Cli.Practice;

/// <summary>Asks a model on behalf of the command, which stops at a fault that every further request would have too.</summary>
internal sealed class PracticeModel(ModelEndpoint endpoint, TimeSpan timeout) : IDisposable
{
    private const int MaxChoicesLength = 400;
    private static readonly TimeSpan MaxWait = TimeSpan.FromHours(1);

    private readonly ModelClient _client = ModelClient.Create(endpoint, RealTime.Clock);

    public string Name => endpoint.Model;

    /// <summary>Selects a model by its name, or else the server's only model.</summary>
    /// <exception cref="CommandException">The server fails, or has no single model.</exception>
    public static async Task<PracticeModel> SelectAsync(Uri url, string? name, string? key, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var endpoint = new ModelEndpoint(ModelWire.OpenAI, url.AbsolutePath == "/" ? new(url, "v1") : url, name ?? "", key);
        if (name is not null)
        {
            return new(endpoint, timeout);
        }

        using var server = new PracticeModel(endpoint, timeout);
        return await server._client.ListAsync(server.CreateOptions(maxTokens: null), cancellationToken) switch
        {
            ([var only], _) => new(endpoint with { Model = only }, timeout),
            (_, { Kind: not FaultKind.Parameter } fault) => throw server.Stop(fault),
            var (names, _) => throw CommandException.Usage(
                $"Choose a model with --model-name. The server lists: {Truncation.ToLength(string.Join(", ", names.DefaultIfEmpty("none")), MaxChoicesLength)}."
            ),
        };
    }

    /// <summary>Returns an answer, or a fault that concerns only this prompt. Without a limit, an answer that is cut off gets a higher one.</summary>
    /// <exception cref="CommandException">The request failed for another reason.</exception>
    public async Task<Completion> CompleteAsync(string system, string user, int? maxTokens, CancellationToken cancellationToken)
    {
        List<ChatMessage> messages = system.Length > 0 ? [new(ChatRole.System, system), new(ChatRole.User, user)] : [new(ChatRole.User, user)];
        var answer = await _client.CompleteCheckedAsync(messages, CreateOptions(maxTokens), cancellationToken);
        return answer.Fault is null or { Kind: FaultKind.Size or FaultKind.Content } ? answer : throw Stop(answer.Fault);
    }

    public void Dispose() => _client.Dispose();

    private ModelRequestOptions CreateOptions(int? maxTokens) =>
        new()
        {
            Timeout = timeout,
            MaxWait = MaxWait,
            MaxOutputTokens = maxTokens,
            RaisesLimit = maxTokens is null,
            OnWait = (fault, delay) => Print.Notices($"Waiting {delay.TotalSeconds:0.#} s to repeat a request. {fault.Reason}"),
        };

    private CommandException Stop(ProviderFault fault)
    {
        var advice = fault switch
        {
            { Code: ProviderFault.TimeoutCode } => " A slow model needs a higher --timeout or a lower --at-once.",
            { Kind: FaultKind.Account } when endpoint.ApiKey is null => " No key was sent. Name the variable that holds it with --model-key-env.",
            { Kind: FaultKind.Parameter } => " They are --model-name and --model.",
            _ => "",
        };
        return new($"{fault.Describe()}{advice} To resume, repeat the command.");
    }
}
