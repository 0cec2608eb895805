namespace Coreutil.Units;

/// <summary>
/// The files in which a unit manager keeps the last trigger of each timer with <c>Persistent=true</c>. The time of a file is the value.
/// The manager reads it when the timer starts.
/// </summary>
public sealed class TimerStamps(string directory)
{
    /// <summary>True for a stamp that only a wrong clock can have left. The clocks of a cluster may differ a little.</summary>
    public static bool IsInFuture(DateTimeOffset? stamp, DateTimeOffset now) => stamp - now > TimeSpan.FromMinutes(1);

    public string PathOf(string timer) => Path.Combine(directory, $"stamp-{timer}");

    public DateTimeOffset? Read(string timer) => File.Exists(PathOf(timer)) ? File.GetLastWriteTimeUtc(PathOf(timer)) : null;

    public void Write(string timer, DateTimeOffset time)
    {
        Directory.CreateDirectory(directory);
        using var file = File.OpenHandle(PathOf(timer), FileMode.OpenOrCreate, FileAccess.Write);

        // Older versions of systemd read the time of the last access.
        File.SetLastAccessTimeUtc(file, time.UtcDateTime);
        File.SetLastWriteTimeUtc(file, time.UtcDateTime);
    }
}
