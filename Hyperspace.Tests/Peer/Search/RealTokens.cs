using Microsoft.ML.Tokenizers;

namespace Hyperspace.Tests.Search;

/// <summary>Counts tokens with o200k_base, the vocabulary that the product's estimate approximates.</summary>
internal static class RealTokens
{
    private static readonly Tokenizer Vocabulary = TiktokenTokenizer.CreateForEncoding("o200k_base");

    public static int Count(string text) => Vocabulary.CountTokens(text);
}
