using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Mcp.Install;

/// <summary>
/// A patch that restores a configuration file's original text after an uninstall. The uninstall command cannot determine whether an empty parent such as
/// <c>"mcpServers": {}</c> existed before the installation. The install command therefore stores this patch in the data directory.
/// </summary>
/// <param name="Hash">The hash of the text that the patch applies to.</param>
/// <param name="Prefix">The number of leading UTF-8 bytes to keep.</param>
/// <param name="Suffix">The number of trailing UTF-8 bytes to keep.</param>
/// <param name="Middle">The original bytes between the prefix and the suffix.</param>
internal sealed record RestorePatch(string Hash, int Prefix, int Suffix, byte[] Middle)
{
    /// <summary>Stores a patch that converts a file's text after an uninstall back to its original text.</summary>
    public static void Save(string dataDirectory, string file, string uninstalled, string original)
    {
        var from = Encoding.UTF8.GetBytes(uninstalled);
        var to = Encoding.UTF8.GetBytes(original);
        var prefix = from.AsSpan().CommonPrefixLength(to);
        var suffix = from.Skip(prefix).Reverse().Zip(to.Skip(prefix).Reverse()).TakeWhile(pair => pair.First == pair.Second).Count();
        var patch = new RestorePatch(ComputeHash(uninstalled), prefix, suffix, to[prefix..^suffix]);
        PrivateFiles.CreateDirectory(dataDirectory);
        PrivateFiles.CreateDirectory(Path.Combine(dataDirectory, HostFiles.InstallPatches));
        PrivateFiles.Write(GetPath(dataDirectory, file), JsonSerializer.SerializeToUtf8Bytes(patch));
    }

    /// <summary>Returns a file's original text, or null if no valid patch was stored or the file has changed since.</summary>
    public static string? Restore(string dataDirectory, string file, string uninstalled)
    {
        var from = Encoding.UTF8.GetBytes(uninstalled);
        if (
            Read(GetPath(dataDirectory, file)) is not { Prefix: >= 0, Suffix: >= 0, Middle: not null } patch
            || patch.Prefix > from.Length - patch.Suffix
            || patch.Hash != ComputeHash(uninstalled)
        )
        {
            return null;
        }

        byte[] original = [.. from[..patch.Prefix], .. patch.Middle, .. from[^patch.Suffix..]];
        return Encoding.UTF8.GetString(original);
    }

    /// <summary>Deletes a file's patch, if there is one.</summary>
    public static void Delete(string dataDirectory, string file)
    {
        var path = GetPath(dataDirectory, file);
        if (File.Exists(path))
        {
            File.Delete(path);
        }
    }

    private static RestorePatch? Read(string path)
    {
        try
        {
            return File.Exists(path) ? JsonSerializer.Deserialize<RestorePatch>(File.ReadAllBytes(path)) : null;
        }
        catch (JsonException)
        {
            // The uninstalled file is valid without the patch.
            return null;
        }
    }

    private static string GetPath(string dataDirectory, string file) => Path.Combine(dataDirectory, HostFiles.InstallPatches, $"{ComputeHash(file)}.json");

    private static string ComputeHash(string text) => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(text)).AsSpan(0, 16));
}
