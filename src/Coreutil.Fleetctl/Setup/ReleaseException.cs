namespace Coreutil.Fleetctl.Setup;

/// <summary>The release cannot be read or trusted. That shows before any host is changed.</summary>
internal sealed class ReleaseException(string message, Exception? inner = null) : Exception(message, inner);
