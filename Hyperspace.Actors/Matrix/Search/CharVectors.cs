using System.Numerics;
using System.Numerics.Tensors;
using System.Runtime.InteropServices;

namespace Hyperspace.Actors.Matrix.Search;

/// <summary>
/// Encodes text as a unit vector for fuzzy matching, using random indexing. Each sequence of 3 to 5 characters is hashed into the vector, which has
/// <see cref="Dimensions"/> components of one signed byte each. These vectors match inflections, compounds and misspellings that keyword search misses.
/// </summary>
internal static class CharVectors
{
    /// <summary>The number of components in a vector. Each component is one byte.</summary>
    public const int Dimensions = 512;

    // Each n-gram is hashed to two components, so two n-grams rarely collide in both.
    private const int HashesPerGram = 2;

    // The components of a unit vector are about ±1/√512. This factor spreads them over the byte range and clips only outliers.
    private const float Scale = 480;

    /// <summary>Returns the vector of a string, or a zero vector if the string has no words.</summary>
    public static sbyte[] FromText(string text)
    {
        var grams = new Dictionary<uint, int>();
        foreach (var word in MatrixTerms.Tokenize(text))
        {
            var whole = $"<{word}>";
            Count(grams, MatrixTerms.Hash(whole + "#"));
            for (var length = 3; length <= 5; length++)
            {
                for (var i = 0; i + length <= whole.Length; i++)
                {
                    Count(grams, MatrixTerms.Hash(whole.Substring(i, length)));
                }
            }
        }

        Span<float> sums = stackalloc float[Dimensions];
        sums.Clear();
        foreach (var (gram, times) in grams)
        {
            var weight = 1 + MathF.Log(times);
            var mixed = unchecked(gram * 0x9E3779B1u);
            for (var place = 0; place < HashesPerGram; place++)
            {
                mixed = unchecked((mixed ^ (mixed >> 15)) * 0x85EBCA6Bu);
                mixed ^= mixed >> 13;
                sums[(int)((mixed >> 1) % Dimensions)] += (mixed & 1) == 0 ? weight : -weight;
            }
        }

        var vector = new sbyte[Dimensions];
        var norm = TensorPrimitives.Norm<float>(sums);
        for (var i = 0; norm > 0 && i < Dimensions; i++)
        {
            vector[i] = (sbyte)Math.Clamp(MathF.Round(sums[i] / norm * Scale), -127, 127);
        }

        return vector;
    }

    /// <summary>Returns the cosine similarity of two vectors, from −1 to 1. The result is approximate, because each component is only one byte.</summary>
    public static double Cosine(ReadOnlySpan<sbyte> a, ReadOnlySpan<sbyte> b) => Dot(a, b) / (Scale * (double)Scale);

    // The sum of two byte products fits in a short, so add them before widening to int.
    private static int Dot(ReadOnlySpan<sbyte> a, ReadOnlySpan<sbyte> b)
    {
        var left = MemoryMarshal.Cast<sbyte, Vector<sbyte>>(a);
        var right = MemoryMarshal.Cast<sbyte, Vector<sbyte>>(b);
        var sums = Vector<int>.Zero;
        for (var i = 0; i < left.Length; i++)
        {
            Vector.Widen(left[i], out var a0, out var a1);
            Vector.Widen(right[i], out var b0, out var b1);
            Vector.Widen((a0 * b0) + (a1 * b1), out var low, out var high);
            sums += low + high;
        }

        return Vector.Sum(sums);
    }

    private static void Count(Dictionary<uint, int> grams, uint gram) => CollectionsMarshal.GetValueRefOrAddDefault(grams, gram, out _)++;
}
