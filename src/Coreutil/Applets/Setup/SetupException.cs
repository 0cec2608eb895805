namespace Coreutil.Applets.Setup;

/// <summary>The machine cannot be set up. The message tells what to do.</summary>
internal sealed class SetupException(string message, Exception? inner = null) : Exception(message, inner);
