using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Inference;
using Microsoft.Extensions.AI;

namespace Hyperspace.Actors.Runtime.Models.Chat;

/// <summary>The options of one request of a <see cref="ModelClient"/>. Of the base options, it sends only the output limit and a request for JSON.</summary>
/// <remarks>The client changes the options between attempts, so they serve one request.</remarks>
public sealed class ModelRequestOptions : ChatOptions
{
    /// <summary>The time limit of one attempt.</summary>
    public required TimeSpan Timeout { get; init; }

    /// <summary>The time after which no further attempt starts.</summary>
    public required TimeSpan MaxWait { get; init; }

    /// <summary>Whether an answer that was cut off gets a higher limit. A caller that reserves tokens raises the limit itself.</summary>
    public bool RaisesLimit { get; init; }

    /// <summary>The sellers that may read the prompt, and the token that pays them. An HTTP endpoint ignores this.</summary>
    public InferenceOptions Routing { get; init; } = new() { Scope = ProjectScope.Unrestricted };

    /// <summary>The reasoning effort, or null. It is omitted if the model refuses it.</summary>
    public string? Effort { get; set; }

    /// <summary>Called before each wait, with its cause and its length.</summary>
    public Action<ProviderFault, TimeSpan>? OnWait { get; init; }

    /// <summary>Whether the output limit is sent as <c>max_completion_tokens</c>.</summary>
    internal bool UsesCompletionLimit { get; set; }

    /// <summary>The input and output tokens of all attempts so far.</summary>
    internal long SpentTokens { get; set; }
}
