namespace Hyperspace.Host.Cli.Common;

/// <summary>Reads short text files that a user names on the command line.</summary>
internal static class SmallFile
{
    /// <summary>Reads a file, which may be a pipe such as <c>/dev/stdin</c>.</summary>
    /// <exception cref="IOException">The file cannot be read, or has more than <paramref name="maxLength"/> characters.</exception>
    public static string ReadText(string path, int maxLength)
    {
        using var reader = new StreamReader(Path.Combine(".", path));
        var text = new char[maxLength + 1];
        var length = reader.ReadBlock(text);
        if (length <= maxLength)
        {
            return new string(text, 0, length);
        }

        throw new IOException($"{path} exceeds {maxLength} characters.");
    }
}
