using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;

namespace Hyperspace.Host.Common;

/// <summary>Reads a person's file for a command. Every failure of <see cref="TextFile"/> becomes a <see cref="CommandException"/>.</summary>
internal static class UserFile
{
    private const string InputName = "Standard input";

    /// <summary>The JSON that people write, which has comments and trailing commas. A repeated member is an error, because one value would be lost.</summary>
    public static JsonDocumentOptions JsonOptions { get; } =
        new()
        {
            AllowTrailingCommas = true,
            CommentHandling = JsonCommentHandling.Skip,
            AllowDuplicateProperties = false,
        };

    /// <summary>Reads a file or pipe in the encoding of its byte order mark, or else in <paramref name="encoding"/>, or else in UTF-8.</summary>
    public static string ReadText(string path, long maxBytes, Encoding? encoding = null) =>
        Report(() => TextFile.Decode(TextFile.ReadBytes(path, maxBytes), path, encoding));

    /// <summary>Reads a file like <see cref="ReadText"/>, or standard input if the path is <c>-</c>.</summary>
    public static string ReadTextOrInput(string path, long maxBytes) =>
        Report(() => TextFile.Decode(ReadBytesOrInput(path, maxBytes), path == "-" ? InputName : path));

    /// <summary>Reads a line that a person types, or the first line of redirected input like <see cref="ReadText"/>.</summary>
    public static string? ReadInputLine() =>
        Terminal.IsInputRedirected ? new StringReader(ReadTextOrInput("-", UserFileLimits.MaxJsonBytes)).ReadLine() : Terminal.In.ReadLine();

    /// <summary>Reads the bytes of a file, or of standard input if the path is <c>-</c>.</summary>
    public static byte[] ReadBytesOrInput(string path, long maxBytes) =>
        path == "-" ? Report(() => TextFile.ReadBytes(Terminal.OpenStandardInput(), InputName, maxBytes)) : ReadBytes(path, maxBytes);

    /// <summary>Reads the bytes of a file or pipe.</summary>
    public static byte[] ReadBytes(string path, long maxBytes) => Report(() => TextFile.ReadBytes(path, maxBytes));

    /// <summary>Decodes the result of <see cref="ReadBytes"/>. An error ends with <paramref name="remedy"/>.</summary>
    public static string Decode(byte[] bytes, string path, Encoding? encoding, string remedy) => Report(() => TextFile.Decode(bytes, path, encoding, remedy));

    /// <summary>Reads a JSON file with <see cref="JsonOptions"/>.</summary>
    public static JsonNode? ReadJson(string path, long maxBytes)
    {
        try
        {
            return StrictJson.ParseNode(ReadText(path, maxBytes), JsonOptions);
        }
        catch (JsonException e)
        {
            throw CommandException.Usage($"Cannot read {path}: {Describe(e)}");
        }
    }

    /// <summary>Describes a JSON error with the line that an editor shows. The parser counts from zero.</summary>
    public static string Describe(JsonException error) =>
        error.LineNumber is { } line ? $"line {line + 1} is not valid JSON. {error.Message.Split(" LineNumber:")[0]}" : error.Message;

    private static T Report<T>(Func<T> read)
    {
        try
        {
            return read();
        }
        catch (IOException e)
        {
            throw CommandException.Usage(e.Message);
        }
    }
}
