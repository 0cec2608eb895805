using System.Runtime.InteropServices;

namespace Coreutil.Core.Linux;

/// <summary>Errors of the kernel, in the words of strerror(3).</summary>
public static class SystemError
{
    public const string NoSuchFile = "No such file or directory";
    public const string PermissionDenied = "Permission denied";
    public const string NotADirectory = "Not a directory";
    public const string InvalidArgument = "Invalid argument";
    public const string OutOfRange = "Numerical result out of range";
    public const string TooManyLinks = "Too many levels of symbolic links";
    public const string NameTooLong = "File name too long";

    /// <summary>The exception for a system call that has just failed. It carries the errno.</summary>
    public static IOException Last() => new(Marshal.GetLastPInvokeErrorMessage(), Marshal.GetLastPInvokeError());

    /// <summary>Returns the result of a system call.</summary>
    /// <exception cref="IOException">The result is negative.</exception>
    public static int Check(int result, string call) =>
        result >= 0 ? result : throw new IOException($"{call} failed: {Marshal.GetLastPInvokeErrorMessage()}");

    public static string TextOf(Exception failure) => failure switch
    {
        FileNotFoundException or DirectoryNotFoundException => NoSuchFile,
        UnauthorizedAccessException => PermissionDenied,
        // The runtime's exception for a failed system call carries the errno.
        { HResult: > 0 and < 4096 } => Marshal.GetPInvokeErrorMessage(failure.HResult),
        _ => failure.Message,
    };
}
