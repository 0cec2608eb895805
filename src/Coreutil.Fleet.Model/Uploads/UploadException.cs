namespace Coreutil.Fleet.Uploads;

/// <summary>A file cannot be stored or copied. The message is for the user, and the caller adds the name of the file.</summary>
public sealed class UploadException(string message, Exception? inner = null) : IOException(message, inner);
