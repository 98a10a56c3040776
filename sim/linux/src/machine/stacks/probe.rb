# Tells hogwash the stack of each call into C that may send or use a file: those of sockets, files, and drivers that are extensions.
module HogwashProbe
  WRITE = 1
  DESCRIPTOR = 0x7fff57ac
  SENDS = /\A_*(sys)?(write|send|exec|query|async_|sync_|flush|prepare|print|puts|step|<<)/
  SENDERS = /\A(IO\z|BasicSocket|OpenSSL::SSL|PG::|Mysql2::|Trilogy|Hiredis|RedisClient|SQLite3::)/
  # `File.open` runs its block too, and opens with `initialize`.
  OF_FILES = %i[initialize read binread readlines write binwrite rename unlink delete link symlink mkdir rmdir].freeze
  NAME = Module.instance_method(:name)
  @sources = {}
  @sends = Hash.new { |known, method| known[method] = SENDS.match?(method.to_s) }

  def self.source(file, line)
    @sources[file] ||= File.file?(file) ? File.binread(file).split("\n") : []
    @sources[file][line - 1].to_s.strip.force_encoding("UTF-8").scrub[0, 200]
  end

  def self.stack
    standard = defined?(RbConfig) ? RbConfig::CONFIG["rubylibdir"] : "<"
    # A method in C has the place of its caller.
    calls = caller_locations(1, 150).chunk_while { |one, other| [one.path, one.lineno] == [other.path, other.lineno] }
    calls.map do |same|
      call = same.last
      file = call.absolute_path
      next if file.nil? || file.start_with?(standard, "<", __FILE__)

      code = source(file, call.lineno)
      "#{file}\t#{code.empty? ? 0 : call.lineno}\t#{call.label.sub(/\A.* in /, "")}\t#{code}\n"
    end.join
  end

  def self.tell(text)
    verbose, $VERBOSE = $VERBOSE, nil
    syscall(WRITE, DESCRIPTOR, text.delete("\0"), text.delete("\0").bytesize)
  ensure
    $VERBOSE = verbose
  end

  def self.uses_file?(point)
    return false unless OF_FILES.include?(point.method_id)

    point.method_id == :initialize ? point.defined_class == File : [File, IO, Dir].include?(point.self)
  end

  def self.sends?(point)
    return false unless @sends[point.method_id] && SENDERS.match?(NAME.bind(point.defined_class).call.to_s)

    point.defined_class != IO || (defined?(BasicSocket) && BasicSocket === point.self)
  end

  TracePoint.new(:c_call, :c_return) do |point|
    tell(point.event == :c_call ? "#{stack}\n" : "\n") if sends?(point) || uses_file?(point)
  rescue StandardError, NotImplementedError
    # The program must go on, with or without lines.
  end.enable
end
