namespace Coreutil.Cluster.Setup;

/// <summary>The machine cannot be set up. The message tells what to do.</summary>
public sealed class SetupException(string message, Exception? inner = null) : Exception(message, inner);
