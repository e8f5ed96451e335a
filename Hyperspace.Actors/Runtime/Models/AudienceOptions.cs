using Hyperspace.Contracts.Circles;
using Microsoft.Extensions.AI;

namespace Hyperspace.Actors.Runtime.Models;

/// <summary>Chat options that carry the audience of the prompt. Only sellers in the audience receive it. An HTTP endpoint ignores the audience.</summary>
internal sealed class AudienceChatOptions(Audience audience) : ChatOptions
{
    /// <summary>The peers that may read the prompt.</summary>
    public Audience Audience => audience;

    /// <summary>The ID of the scoped token whose limit applies to a mesh model's price, or null.</summary>
    public string? TokenId { get; init; }
}

/// <summary>Embedding options that carry the audience of the texts. Only sellers in the audience receive them. Other models ignore the audience.</summary>
internal sealed class AudienceEmbeddingOptions(Audience audience) : EmbeddingGenerationOptions
{
    /// <summary>The scope whose sellers may receive the texts.</summary>
    public ProjectScope Scope { get; init; } = ProjectScope.Unrestricted;

    /// <summary>The peers that may read the texts.</summary>
    public Audience Audience => audience;
}
