using Hyperspace.Contracts.Circles;
using Microsoft.Extensions.AI;

namespace Hyperspace.Actors.Runtime.Models;

/// <summary>Embedding options that carry the audience of the texts. Only sellers in the audience receive them. Other models ignore the audience.</summary>
internal sealed class AudienceEmbeddingOptions(Audience audience) : EmbeddingGenerationOptions
{
    /// <summary>The scope whose sellers may receive the texts.</summary>
    public ProjectScope Scope { get; init; } = ProjectScope.Unrestricted;

    /// <summary>The peers that may read the texts.</summary>
    public Audience Audience => audience;
}
