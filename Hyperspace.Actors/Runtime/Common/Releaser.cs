namespace Hyperspace.Actors.Runtime.Common;

/// <summary>Runs an action when it is disposed.</summary>
internal sealed class Releaser(Action release) : IDisposable
{
    /// <inheritdoc/>
    public void Dispose() => release();
}
