#!/usr/bin/perl
# The program of all units of the random user: program TAG UNIT. It reports to ../starts, which all machines share.
use strict;
use warnings;
use Fcntl ':flock';
use IO::Socket::INET;

my ($tag, $unit) = @ARGV;
my (undef, undef, $role, $behaviour) = split /,/, $tag;
my $starts = $0 =~ s,[^/]*$,../starts,r;

sub lines_of {
    open(my $file, '<', shift) or return ();
    chomp(my @lines = <$file>);
    return @lines;
}

sub append {
    my ($path, $line) = @_;
    open(my $file, '>>', $path) or die "$path: $!";
    print $file "$line\n";
}

# A program holds the lock on its file as long as it lives, because each machine has its own process IDs.
sub is_running {
    open(my $file, '<', "$starts/$_[0]") or die $!;
    return !flock($file, LOCK_SH | LOCK_NB);
}

# A stop must not come between the line in the data and that in the list.
my $is_stopped = 0;
$SIG{TERM} = sub { $is_stopped = 1 };
open(my $turn, '>>', "$starts/turn") or die $!;
flock($turn, LOCK_EX) or die $!;
my @earlier = lines_of("$starts/list");
my $serial = @earlier + 1;
open(my $life, '>', "$starts/$serial") or die $!;
flock($life, LOCK_EX) or die $!;

my $data = $ENV{STATE_DIRECTORY} // '';
my @found = $data ? lines_of("$data/serials") : ();
my @secrets = $ENV{CREDENTIALS_DIRECTORY} ? map { lines_of($_) } glob("$ENV{CREDENTIALS_DIRECTORY}/*") : ();
my $beside = join ' ', grep { is_running($_) } 1 .. $serial - 1;
append("$data/serials", $serial) if $data;
append("$starts/list", join '|', $unit, lines_of('/run/machine'), $tag, $data, $found[-1] // 0, $ENV{KEY} // "@secrets", $beside);
close $turn;
$SIG{TERM} = 'DEFAULT';
exit if $is_stopped;

if ($behaviour eq 'Broken' || $role =~ /Job|Triggered/ || $unit =~ /-run-/) {
    sleep 8 if $behaviour eq 'Slow';
    append("$starts/$serial.ended", '');
    exit($behaviour eq 'Broken' ? 1 : 0);
}

sleep unless $ENV{PORT};
$SIG{PIPE} = 'IGNORE';
my $server = IO::Socket::INET->new(LocalPort => $ENV{PORT}, Listen => 64, ReuseAddr => 1) or die $!;
while (my $client = $server->accept) {
    local $/ = "\r\n\r\n";
    next unless defined readline $client;
    my $status = $behaviour eq 'Sick' ? '500 Sick' : '200 OK';
    print $client "HTTP/1.1 $status\r\nConnection: close\r\nContent-Length: 0\r\nSerial: $serial\r\n\r\n";
}
