using System.Globalization;
using Coreutil.Confd.Settings;
using Coreutil.Core.Go;

namespace Coreutil.Confd.Resources;

/// <summary>
/// Parses the <c>mode</c> of a resource like Go's ParseUint with base 0. "644" without a leading zero is therefore decimal. Only the lowest nine bits are used.
/// </summary>
internal static class FileModes
{
    public const UnixFileMode Default = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead | UnixFileMode.OtherRead;
    private const int PermissionBits = 0x1ff;

    public static UnixFileMode Parse(string text)
    {
        string? complaint = GoInteger.Read(text, out long value);
        return text is ['+' or '-', ..] || complaint == GoInteger.ParseError ? throw Refused(text, "invalid syntax")
            : complaint is not null || value > uint.MaxValue ? throw Refused(text, "value out of range")
            : (UnixFileMode)((int)(uint)value & PermissionBits);
    }

    /// <summary>
    /// Returns the octal form of a mode that was probably written as for chmod, such as "0600" for "600". Null for any other text, also
    /// for "420", which is a usual mode only as a decimal number.
    /// </summary>
    public static string? LikelyMeaning(string text)
    {
        if (text is not { Length: 3 or 4 } || text[0] == '0' || !text.All(digit => digit is >= '0' and <= '7'))
        {
            return null;
        }

        bool isMeantAsDecimal = IsUsual(int.Parse(text, CultureInfo.InvariantCulture)) && !IsUsual(Convert.ToInt32(text, 8));
        return isMeantAsDecimal ? null : "0" + text;
    }

    /// <summary>True if the mode has a bit such as setuid, which <see cref="Parse"/> drops.</summary>
    public static bool HasHighBits(string text) => GoInteger.Read(text, out long value) is null && value > PermissionBits;

    public static bool IsNumber(string text) => GoInteger.Read(text, out _) is null;

    /// <summary>Formats the mode like <c>ls -l</c>: <c>-rw-r--r--</c>.</summary>
    public static string Describe(UnixFileMode mode) => "-" + string.Create(9, (int)mode, static (text, bits) =>
    {
        for (int i = 0; i < text.Length; i++)
        {
            text[i] = (bits & (0x100 >> i)) != 0 ? "rwx"[i % 3] : '-';
        }
    });

    /// <summary>In a usual mode nobody has more rights than the owner, and whoever has any right may read.</summary>
    private static bool IsUsual(int mode)
    {
        const int Read = 4;
        var (user, group, other) = (mode >> 6, (mode >> 3) & 7, mode & 7);
        bool isOrdered = (group & ~user) == 0 && (other & ~group) == 0;
        return mode <= PermissionBits && isOrdered && user >= Read && group is 0 or >= Read && other is 0 or >= Read;
    }

    private static ConfdException Refused(string text, string why) =>
        new(string.Create(CultureInfo.InvariantCulture, $"strconv.ParseUint: parsing \"{text}\": {why}"));
}
