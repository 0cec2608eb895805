namespace Coreutil.Applets.Membership;

/// <summary>An option of the command line cannot be used. The message tells what to write instead.</summary>
internal sealed class WrongOptionException(string message, Exception? inner = null) : Exception(message, inner);
