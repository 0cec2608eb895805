namespace Coreutil.CloudInit;

/// <summary>A step of the setup failed. The message names the cause.</summary>
public sealed class CloudInitException(string message, Exception? inner = null) : Exception(message, inner);
