namespace Coreutil.Etcd.Client.Copying;

/// <summary>A copy is refused or has failed. The message names the next step.</summary>
public sealed class CopyException(string message, Exception? inner = null) : Exception(message, inner);
