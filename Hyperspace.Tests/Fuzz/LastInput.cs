using System.IO.MemoryMappedFiles;

namespace Hyperspace.Fuzz;

/// <summary>
/// Stores the current input in a memory-mapped file, so that it survives a crash of the process. A stack overflow, for example, cannot be caught.
/// </summary>
internal sealed class LastInput : IDisposable
{
    private const int LengthPrefix = 4;
    private const int Capacity = LengthPrefix + (64 * 1024);
    private readonly MemoryMappedFile _file;
    private readonly MemoryMappedViewAccessor _view;

    public LastInput(string target)
    {
        Path = System.IO.Path.Combine(System.IO.Path.GetTempPath(), $"hyperspace-fuzz-{target}-{Environment.ProcessId}.last");
        _file = MemoryMappedFile.CreateFromFile(Path, FileMode.Create, null, Capacity);
        _view = _file.CreateViewAccessor();
    }

    /// <summary>The path of the file, which contains an int32 length followed by the input.</summary>
    public string Path { get; }

    /// <summary>Records the input that is about to be executed.</summary>
    public void Write(byte[] input)
    {
        var length = Math.Min(input.Length, Capacity - LengthPrefix);
        _view.Write(0, length);
        _view.WriteArray(LengthPrefix, input, 0, length);
    }

    public void Dispose()
    {
        _view.Dispose();
        _file.Dispose();
        File.Delete(Path);
    }
}
