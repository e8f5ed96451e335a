namespace Hyperspace.Actors.Runtime.Search;

/// <summary>The vectors of a note as its author shares them.</summary>
/// <param name="Model">The <see cref="TextEmbedder.GetFingerprintAsync">fingerprint</see> of the model that computed them.</param>
/// <param name="Vectors">The vectors.</param>
internal sealed record SharedVectors(QuantizedVectors Model, QuantizedVectors Vectors)
{
    // Another processor or precision changes a model's output slightly. Unrelated models have a cosine near 0.
    private const double MinFingerprintCosine = 0.98;

    /// <summary>Returns whether the vectors can stand for a number of texts in the space of a model.</summary>
    public bool Fit(QuantizedVectors fingerprint, int textCount) =>
        Vectors.Width == fingerprint.Width && Vectors.Count <= textCount && Model.GetBestCosine(fingerprint.Truncate(Model.Width)) >= MinFingerprintCosine;
}

/// <summary>Carries the vectors of circle notes from their authors to the other members. Implementations are thread-safe.</summary>
internal interface IVectorExchange
{
    /// <summary>Returns the vectors that a note's author has published, or null.</summary>
    SharedVectors? Find(string noteId);

    /// <summary>Returns whether this peer could publish the vectors of one of its notes, and has not done so.</summary>
    bool IsMissing(string noteId);

    /// <summary>Sends the vectors of one of this peer's notes to the note's audience. After a failure, the members embed the note themselves.</summary>
    Task PublishAsync(string noteId, SharedVectors vectors);
}
