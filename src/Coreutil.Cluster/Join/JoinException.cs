namespace Coreutil.Cluster.Join;

/// <summary>A machine cannot join, or a member cannot invite or admit it. The message tells what to do.</summary>
public sealed class JoinException(string message, Exception? inner = null) : Exception(message, inner)
{
    /// <summary>The cause may pass by itself, as when the network is not up yet.</summary>
    public bool MayPass { get; init; }
}
