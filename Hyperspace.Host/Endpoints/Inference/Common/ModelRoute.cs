using System.Text.RegularExpressions;

namespace Hyperspace.Host.Endpoints.Inference.Common;

/// <summary>An endpoint that generates or counts tokens. No other endpoint of a provider is reachable, because all tenants share its account.</summary>
/// <param name="Path">The path below <c>/v1/</c>, as the client sent it.</param>
/// <param name="Api">The API's path, such as <see cref="Responses"/>.</param>
/// <param name="Action">The path below the API's, such as <c>count_tokens</c>, or an empty string.</param>
/// <param name="Deployment">The model that an Azure client names in the path, or null.</param>
internal sealed partial record ModelRoute(string Path, string Api, string Action = "", string? Deployment = null)
{
    public const string Chat = "chat/completions";
    public const string Responses = "responses";
    public const string Messages = "messages";
    public const string Completions = "completions";
    public const string Embeddings = "embeddings";

    private const string AzurePrefix = "openai/";

    /// <summary>Whether a request is a step of an agent's run.</summary>
    public bool IsTurn => Api is Chat or Responses or Messages && Action is "";

    /// <summary>Whether the endpoint only counts tokens, which is free.</summary>
    public bool IsCount => Action is "count_tokens" or "input_tokens";

    /// <summary>Returns the route of a request's path, or null if the gateway does not serve it.</summary>
    public static ModelRoute? Parse(string path) =>
        Pattern().Match(path) is { Success: true, Groups: var groups }
            ? new(groups["path"].Value, groups["api"].Value, groups["action"].Value, groups["deployment"].Captures.FirstOrDefault()?.Value)
            : null;

    /// <summary>Returns whether a request uses Azure's dated API, which is beside its <c>/openai/v1</c>.</summary>
    public bool IsDatedAzure(Uri backend) =>
        Path.StartsWith(AzurePrefix, StringComparison.Ordinal) && backend.AbsolutePath.EndsWith($"/{AzurePrefix}v1/", StringComparison.Ordinal);

    public Uri GetUrl(Uri backend, string? query) => new(backend, (IsDatedAzure(backend) ? $"../../{Path}" : $"{Api}/{Action}".TrimEnd('/')) + query);

    [GeneratedRegex(
        @"\A/v1/(?<path>(openai/(deployments/(?<deployment>\w[\w.-]*)/)?)?"
            + @"((?<api>chat/completions|completions|embeddings)|(?<api>responses)(/(?<action>compact|input_tokens))?"
            + @"|(?<api>messages)(/(?<action>count_tokens))?))\z"
    )]
    private static partial Regex Pattern();
}
