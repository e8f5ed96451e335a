using Microsoft.ML.Tokenizers;

namespace Hyperspace.Actors.Learning.Contexts;

/// <summary>
/// Counts tokens with o200k_base, the vocabulary of OpenAI models since GPT-4o, which is a close enough estimate for other models. The vocabulary is loaded on
/// first use.
/// </summary>
public static class TokenCounter
{
    private static readonly Lazy<Tokenizer> Vocabulary = new(() => TiktokenTokenizer.CreateForEncoding("o200k_base"));

    /// <summary>Returns the number of tokens in a string.</summary>
    public static int Count(string text) => Vocabulary.Value.CountTokens(text);

    /// <summary>Returns the position of a string in the vocabulary, which lists frequent strings first, or null if the string is not a single token.</summary>
    internal static int? GetRank(string text) => Vocabulary.Value.EncodeToIds(text) is [var id] ? id : null;
}
