namespace Hyperspace.Contracts.Inference;

/// <summary>The features that a model supports or that a request needs. The values are sent on the wire and must not change.</summary>
[Flags]
public enum ModelFeatures
{
    /// <summary>No features.</summary>
    None = 0,

    /// <summary>Chat completions.</summary>
    Chat = 1,

    /// <summary>Embeddings.</summary>
    Embeddings = 2,

    /// <summary>Tool calls.</summary>
    Tools = 4,

    /// <summary>Images in the prompt.</summary>
    Images = 8,
}
