namespace Coreutil.Fleet.Uploads;

/// <summary>The most that one path of <c>Fetch=</c> may have. A machine with the default settings can unpack that.</summary>
public static class UploadLimits
{
    public const long Bytes = 4L << 30;
    public const int Entries = 250_000;
    public const int PathBytes = 1024;
}
